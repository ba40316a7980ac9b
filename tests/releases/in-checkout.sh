#!/usr/bin/env bash
# in-checkout.sh COMMIT COMMAND... runs a command in a temporary copy of a commit.
set -euo pipefail
commit=$1
shift

if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
  echo "this clone lacks commit $commit, an earlier release: run git fetch --unshallow, or clone the whole history" >&2
  exit 1
fi
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
git archive "$commit" | tar -x -C "$copy"
cd "$copy"
export GOFLAGS="$(go env GOFLAGS) -trimpath" # lets Go's cache serve the next copy
export CGO_ENABLED=0                         # and share the libraries with packaging/static.sh
"$@"
