#!/usr/bin/env bash
# build.sh COMMIT [build] compares the CPU time of a cold build, and of the default tests, with that of a commit.
#
# Each tree has an empty cache of its own, and plain flags. Both run at the same time, because the speed of a
# virtual machine can change by half from one minute to the next.
set -euo pipefail
if (($# < 1 || $# > 2)) || [ "${2:-build}" != build ]; then
  echo "usage: tests/bench/build.sh COMMIT [build]; build omits the tests" >&2
  exit 2
fi
commit=$1
cd "$(dirname "$0")/../.."
if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
  echo "this clone lacks commit $commit, an earlier release: run git fetch --unshallow, or clone the whole history" >&2
  exit 1
fi

GO=${GO:-go}
export GOFLAGS=-buildvcs=false LC_NUMERIC=C
unset GOGC GOMEMLIMIT CGO_ENABLED
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/release" "$work/tree"
ln -s "$PWD" "$work/tree/source"
mkdir "$work/release/source"
git archive "$commit" | tar -x -C "$work/release/source"
for side in release tree; do
  "$GO" -C "$work/$side/source" mod download
done

# measure SIDE ARGUMENT... runs go, and adds its user and system seconds to the file of a side.
measure() {
  local side=$work/$1 TIMEFORMAT='%U %S'
  shift
  cd -P "$side/source"
  if ! { time GOCACHE=$side/cache "$GO" "$@" >"$side/output" 2>&1; } 2>>"$side/seconds"; then
    echo "go $* has failed in $PWD:" >&2
    grep -vE '^(ok|\?) ' "$side/output" >&2
    return 1
  fi
}

# compare TITLE ARGUMENT... runs go on both sides, and prints their CPU seconds since the caches were empty.
compare() {
  local title=$1 release tree failed=0
  shift
  measure release "$@" &
  release=$!
  measure tree "$@" &
  tree=$!
  wait "$release" || failed=1
  wait "$tree" || failed=1
  ((failed == 0)) || exit 1
  awk -v title="$title" '
    { seconds[FILENAME] += $1 + $2 }
    END { printf "%-24s %8.0f s %8.0f s %6.2f\n", title, seconds[ARGV[1]], seconds[ARGV[2]], seconds[ARGV[2]] / seconds[ARGV[1]] }
  ' "$work/release/seconds" "$work/tree/seconds"
}

printf '%-24s %10s %10s %6s\n' 'CPU time' "$commit" 'this tree' ratio
compare 'go build ./cmd/diskvd' build -o /dev/null ./cmd/diskvd
if (($# == 1)); then
  compare 'and then go test ./...' test -timeout 60m ./...
fi
