package cli

import (
	"os"
	"strings"
)

// Secret returns the content of the file that the flag NAME-file names, without the last
// line break. Without a file it returns the variable DISKV_NAME. A secret is never the value
// of a flag, because every user of a machine can read command lines.
func Secret(name, path string, env func(string) (string, bool)) (string, error) {
	source := "DISKV_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	secret, given := env(source)
	if path != "" {
		content, err := os.ReadFile(path)
		if err != nil {
			return "", Usage("--%s-file: %v", name, err)
		}
		source, secret, given = path, strings.TrimRight(string(content), "\r\n"), true
	}
	if given && secret == "" {
		return "", Usage("%s is empty: put the %s there", source, strings.ReplaceAll(name, "-", " "))
	}
	return secret, nil
}
