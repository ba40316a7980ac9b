#!/usr/bin/env bash
# apidiff.sh COMMIT... fails if a package of docs/go.md has changed incompatibly since one of the commits.
set -euo pipefail
shopt -s inherit_errexit # a filter that fails must not pass for one that finds nothing

# These types of kv are aliases. apidiff does not follow an alias into another package: it
# reports each use as a change, and compares no members. The program members compares them.
moved='Spec Flags Type Events MigrateOptions SessionID ShardState Migration Incoming Departure Outgoing ChunkHead Source MigrationCommand'
# So are client.Value and config.Directive, whose packages have moved.
aliases="$moved Value Directive"
list_members='"$0/members" diskv/kv $1 && "$0/members" diskv/client Value &&
  if [ -d server/config ]; then "$0/members" diskv/server/config Directive; fi'

# Releases up to 0.5 have these packages directly in internal/. Exported signatures name some of their types.
without_floors='s#diskv/(internal/(data|redis|state|sys)/|kv/internal/(paged|geo|bitmap)\b)#diskv/internal/\3#g'

# apidiff names the package of each change. It keeps only the changes in those that the manual offers.
in_manual='\#^- (\./|package diskv/)(client|server|server/config|wal|snapshot|paxos)[.:]#!d'

here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/members" "$here/members"
(cd "$here/../.." && sh -c "$list_members" "$work" "$moved") | sed -E "$without_floors" >"$work/new"
apidiff -m -w "$work/new-api" diskv
names=${aliases// /|}
status=0
for commit; do
  "$here/in-checkout.sh" "$commit" sh -c 'apidiff -m -w "$0/api" diskv && { '"$list_members"'; } >"$0/old"' "$work" "$moved"

  # apidiff exits with 0 whatever it finds, and names each ignored package.
  report=$(apidiff -m -incompatible "$work/api" "$work/new-api" 2> >(grep -v '^Ignoring internal package' >&2))
  breaks=$(
    # Drop a change of a type if its two sides differ at most in the package of a moved type.
    sed -E -e "$without_floors" -e 's#diskv/kv/internal/session[.]ID\b#SessionID#g' -e "s#diskv/kv(/internal/[a-z]+)?[.]($names)\\b#\\2#g" \
      -e "\\#: changed from (.*(\\b($names)\\b|diskv/internal/).*) to \\1\$#d" \
      -e "$in_manual" -e '/[.]Version: value changed/d' <<<"$report"
    LC_ALL=C comm -23 <(sed -E "$without_floors" "$work/old" | LC_ALL=C sort) <(LC_ALL=C sort "$work/new") | sed 's#.*#- &: changed or removed#'
  )
  if [ -n "$breaks" ]; then
    printf 'these changes break programs written for commit %s:\n%s\n' "$commit" "$breaks" >&2
    status=1
  else
    echo "compatible with commit $commit"
  fi
done
exit $status
