#!/usr/bin/env bash
# e2e.sh [FLAG...] runs the tests with real sockets, processes and timers, with flags for go test. PACKAGES
# narrows the choice, as in PACKAGES=./cmd/..., and BASELINES names the commits of the earlier releases to build ahead, and to run.
# The end of the output lists the tests that were left out, for example for lack of git history, root or FUSE.
# With CI=true, the lack of these three is a failure.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}

# The slowest packages come first, so that none runs alone at the end.
patterns=${PACKAGES:-./tests/scenarios ./server ./tests/damage ./tests/releases ./tests/upgrade ./cmd/... ./...}

# The tag changes the tests of a package if it adds files, or if they import tests/support/bubble.
describe() {
  "$go" list -e "$@" -f '{{.ImportPath}} {{.TestGoFiles}} {{.XTestGoFiles}} {{join .TestImports " "}} {{join .XTestImports " "}} ' $patterns
}
packages=$(describe -tags e2e | awk '
  FILENAME != "-" { untagged[$0]; next }
  !($0 in untagged) || / diskv\/tests\/support\/bubble / { print $1 }' <(describe) -)
if [ -z "$packages" ]; then
  echo "no package in $patterns has tests for the tag e2e" >&2
  exit 2
fi

# Compile first, because a test with real timers may fail beside a compiler.
(
  export GOGC=400 GOMEMLIMIT=2GiB # compilers allocate much and keep little
  "$go" list -tags e2e -export -test $packages ./cmd/diskvctl ./cmd/diskvlog >/dev/null
  "$go" run ./cmd/diskvd version >/dev/null
  grep -qx diskv/tests/upgrade <<<"$packages" || exit 0
  for commit in ${BASELINES:-}; do
    if git cat-file -e "$commit^{commit}" 2>/dev/null; then # tests/upgrade reports the others
      make --no-print-directory --silent baseline BASELINES="$commit"
    fi
  done
)

# Each large package runs many groups at once. With more than one for each CPU, a slow machine misses their election timeouts.
# make lint runs go vet. To cache the results would take minutes.
"$go" test -tags e2e -json -count=1 -vet=off -timeout 30m -p "$(nproc)" $packages "$@" | "$go" run ./tests/cmd/summary
