#!/usr/bin/env bash
# lab.sh [FLAG...] runs the scenarios of MIT 6.824's Lab 5 against real diskvd processes, with flags for
# go test. They need neither git nor root.
set -euo pipefail
cd "$(dirname "$0")/.."
scenarios=./tests/scenarios

names=$(sed -n 's/^func \(Test[[:alnum:]_]*\)(.*/\1/p' $scenarios/lab_*_test.go)
echo "Running the $(wc -l <<<"$names") scenarios in $scenarios/lab_*_test.go"
"${GO:-go}" test -tags e2e -vet=off -count=1 -v -run "^($(paste -sd '|' <<<"$names"))\$" $scenarios "$@" |
  grep --line-buffered -vE '^=== (RUN|PAUSE) '
