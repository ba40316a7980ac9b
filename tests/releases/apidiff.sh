#!/usr/bin/env bash
# apidiff.sh COMMIT fails if a package outside internal/ has changed incompatibly since a commit.
set -euo pipefail

old=$(mktemp)
trap 'rm -f "$old"' EXIT
"$(dirname "$0")/in-checkout.sh" "$1" apidiff -m -w "$old" diskv
# apidiff exits with 0 whatever it finds, and names each ignored package.
report=$(apidiff -m -incompatible "$old" diskv 2> >(grep -v '^Ignoring internal package' >&2))
breaks=$(grep -vE '^$|[.]Version: value changed' <<<"$report" || true)
if [ -n "$breaks" ]; then
  printf 'these changes break programs written for commit %s:\n%s\n' "$1" "$breaks" >&2
  exit 1
fi
echo "compatible with commit $1"
