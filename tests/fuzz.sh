#!/usr/bin/env bash
# fuzz.sh TIME [DIRECTORY [TARGETS]] runs each fuzz target, or the named ones, for the given time.
# Each package is built once.
set -euo pipefail
cd "$(dirname "$0")/.."
go=${GO:-go}
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

for dir in ${2:-$(grep -rl --include='*_test.go' '^func Fuzz' . | xargs dirname | sort -u)}; do
  GOGC=400 "$go" test -vet=off -c -fuzz . -o "$work/fuzz.test" "$dir"
  corpus=$("$go" env GOCACHE)/fuzz/diskv/$dir
  for target in ${3:-$(env -C "$dir" "$work/fuzz.test" -test.list '^Fuzz' | grep '^Fuzz')}; do
    echo "$dir $target"
    for attempt in 1 2 3; do
      # By default Go may shorten one new input for a minute, and try no other meanwhile.
      env -C "$dir" "$work/fuzz.test" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$1" \
        -test.fuzzminimizetime 100x -test.fuzzcachedir "$corpus" >"$work/log" 2>&1 && break
      # Go sometimes reports the end of the time as a failure. That is no finding.
      if ((attempt == 3)) || grep -q 'Failing input' "$work/log" || ! grep -qx ' *context deadline exceeded' "$work/log"; then
        cat "$work/log"
        exit 1
      fi
    done
    grep -q '^fuzz: elapsed' "$work/log" || { echo "$dir has no fuzz target $target" >&2; exit 1; }
  done
done
