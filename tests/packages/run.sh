#!/usr/bin/env bash
# Usage: run.sh [FLAG OF GO TEST...]
# Tests the packages in dist/. Without root and namespaces, it checks only their contents.
set -euo pipefail
cd "$(dirname "$0")"
bin=$(cd ../.. && pwd)/bin
export PATH=$bin/tools/bin:$PATH

./tools.sh

if unshare --net --mount true 2>/dev/null; then
  set -- -exec "unshare --net --mount --pid --fork --mount-proc --kill-child ./isolated.sh" "$@"
fi
exec "${GO:-go}" test -tags packages -v -timeout 30m "$@" .
