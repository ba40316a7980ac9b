#!/usr/bin/env bash
# Usage: run.sh [FLAG OF GO TEST...]
# Tests the packages in dist/. Without root and namespaces, it checks only their contents.
set -euo pipefail
cd "$(dirname "$0")"
bin=$(cd ../.. && pwd)/bin
export PATH=$bin/tools/bin:$PATH

if ! type helm docker-compose kubectl kube-apiserver etcd >/dev/null 2>&1; then
  command -v micromamba >/dev/null || {
    echo "install micromamba, or helm, docker-compose, kubectl, kube-apiserver and etcd" >&2
    exit 1
  }
  micromamba create -qy -p "$bin/tools" -c conda-forge \
    kubernetes-helm=4.2.0 docker-compose=5.5.1 kubernetes-client=1.34.3 kubernetes-server=1.34.3 etcd=3.4.16
fi

if unshare --net --mount true 2>/dev/null; then
  if [ ! -e "$bin/debian.tar" ]; then
    mkdir -p "$bin"
    mmdebstrap --quiet --variant=essential --include=systemd-sysv,passwd bookworm "$bin/debian.new.tar"
    mv "$bin/debian.new.tar" "$bin/debian.tar"
  fi
  set -- -exec "unshare --net --mount --pid --fork --mount-proc --kill-child ./isolated.sh" "$@"
fi
exec "${GO:-go}" test -tags packages -v -timeout 30m "$@" .
