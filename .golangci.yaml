version: "2"
linters:
  default: none
  enable:
    - errorlint
    - godot
    - govet
    - revive
    - staticcheck
    - testifylint
    - thelper
    - unparam
    - unconvert
    - unused
  settings:
    staticcheck:
      checks: ["all", "-ST1000"] # package comments are revive's
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: unused-parameter
        - name: unreachable-code
        - name: superfluous-else
        - name: indent-error-flow
        - name: error-strings
        - name: errorf
        - name: var-declaration
        - name: receiver-naming
        - name: redefines-builtin-id
  exclusions:
    rules:
      - linters: [thelper] # the function is the body of a test
        source: '(bubble\.(Test|Run|Case)|\bplay)\('
formatters:
  enable:
    - gofmt
