#!/usr/bin/env bash
# in-checkout.sh COMMIT COMMAND... runs a command in a temporary copy of a commit.
set -euo pipefail
commit=$1
shift
cd "$(dirname "$0")/../.."

if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
  echo "this clone lacks commit $commit, an earlier release: run git fetch --unshallow, or clone the whole history" >&2
  exit 1
fi

# Go's build cache knows a package by its directory, so each copy of a commit has the same path.
copy=$PWD/bin/.checkout-$commit
mkdir -p bin
exec 9>"$copy.lock"
flock 9
trap 'rm -rf "$copy"' EXIT
rm -rf "$copy"
mkdir "$copy"
git archive "$commit" | tar -x -C "$copy"
cd "$copy"

# The compiler keeps the flags of a normal build, which has compiled the libraries already. make regress compares CPU time.
GOFLAGS="$(go env GOFLAGS) -buildvcs=false -ldflags=-s" "$@" 9>&-
