#!/usr/bin/env bash
# Prints the turn of this checkout: a number from the last commit that has changed Go code. So a commit that
# only edits the manual meets the samples that its parent has passed.
set -euo pipefail
cd "$(dirname "$0")/../../.."
commit=$(git log -1 --format=%H -- '*.go')
echo $((16#${commit:0:6}))
