#!/usr/bin/env bash
# apidiff.sh COMMIT fails if a package outside internal/ has changed incompatibly since a commit.
set -euo pipefail

# These types of kv are aliases. apidiff does not follow an alias into another package: it
# reports each use as a change, and compares no members. The program members compares them.
moved='Spec Flags Type Events MigrateOptions'

here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/members" "$here/members"
"$here/in-checkout.sh" "$1" sh -c 'apidiff -m -w "$0/api" diskv && "$0/members" diskv/kv $1 >"$0/old"' "$work" "$moved"
"$work/members" diskv/kv $moved >"$work/new"

# apidiff exits with 0 whatever it finds, and names each ignored package.
report=$(apidiff -m -incompatible "$work/api" diskv 2> >(grep -v '^Ignoring internal package' >&2))
names=${moved// /|}
breaks=$(
  # Drop a change of a type if its two sides differ at most in the package of a moved type.
  sed -E -e "s#diskv/kv/internal/[a-z]+[.]($names)\\b#\\1#g" -e "/: changed from (.*\\b($names)\\b.*) to \\1\$/d" \
    -e '/^$|[.]Version: value changed/d' <<<"$report"
  LC_ALL=C comm -23 <(LC_ALL=C sort "$work/old") <(LC_ALL=C sort "$work/new") | sed 's#.*#- ./kv.&: changed or removed#'
)
if [ -n "$breaks" ]; then
  printf 'these changes break programs written for commit %s:\n%s\n' "$1" "$breaks" >&2
  exit 1
fi
echo "compatible with commit $1"
