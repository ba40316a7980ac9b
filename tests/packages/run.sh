#!/usr/bin/env bash
# Usage: run.sh [FLAG OF GO TEST...]
# Tests the packages in dist/. Without root and namespaces, it checks only their contents.
set -euo pipefail
cd "$(dirname "$0")"
bin=$(cd ../.. && pwd)/bin
export PATH=$bin/tools/bin:$PATH

if unshare --net --mount true 2>/dev/null; then
  if [ ! -e "$bin/debian.tar" ]; then
    mkdir -p "$bin"
    mmdebstrap --quiet --variant=essential --include=systemd-sysv,passwd bookworm "$bin/debian.new.tar"
    mv "$bin/debian.new.tar" "$bin/debian.tar"
  fi
  set -- -exec "unshare --net --mount --pid --fork --mount-proc --kill-child ./isolated.sh" "$@"
fi
exec "${GO:-go}" test -tags packages -v -timeout 30m "$@" .
