#!/usr/bin/env bash
# apidiff.sh COMMIT fails if a package of docs/go.md has changed incompatibly since that commit.
set -euo pipefail
shopt -s inherit_errexit # a filter that fails must not pass for one that finds nothing

# apidiff does not follow an alias into another package, so the program members compares these types.
list_members='"$0/members" diskv/client Value && "$0/members" diskv/server/config Directive'

# apidiff names the package of each change. It keeps only the changes in those that the manual offers.
in_manual='\#^- (\./|package diskv/)(client|server|server/config|wal|snapshot|paxos)[.:]#!d'

commit=$1
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/members" "$here/members"
(cd "$here/../.." && sh -c "$list_members" "$work") >"$work/new"
apidiff -m -w "$work/new-api" diskv
"$here/in-checkout.sh" "$commit" sh -c 'apidiff -m -w "$0/api" diskv && { '"$list_members"'; } >"$0/old"' "$work"

# apidiff exits with 0 whatever it finds, and names each ignored package.
report=$(apidiff -m -incompatible "$work/api" "$work/new-api" 2> >(grep -v '^Ignoring internal package' >&2))
breaks=$(
  sed -E -e "$in_manual" -e '/[.]Version: value changed/d' <<<"$report"
  LC_ALL=C comm -23 <(LC_ALL=C sort "$work/old") <(LC_ALL=C sort "$work/new") | sed 's#.*#- &: changed or removed#'
)
if [ -n "$breaks" ]; then
  printf 'these changes break programs written for commit %s:\n%s\n' "$commit" "$breaks" >&2
  exit 1
fi
echo "compatible with commit $commit"
