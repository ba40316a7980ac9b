#!/usr/bin/env bash
# Installs the programs and the minimal Debian that run.sh needs into bin/, unless they are there.
set -euo pipefail
bin=$(cd "$(dirname "$0")/../.." && pwd)/bin
PATH=$bin/tools/bin:$PATH

if ! type helm docker-compose kubectl kube-apiserver etcd >/dev/null 2>&1; then
  command -v micromamba >/dev/null || {
    echo "install micromamba, or helm, docker-compose, kubectl, kube-apiserver and etcd" >&2
    exit 1
  }
  micromamba create -qy -p "$bin/tools" -c conda-forge \
    kubernetes-helm=4.2.0 docker-compose=5.5.1 kubernetes-client=1.34.3 kubernetes-server=1.34.3 etcd=3.4.16
fi

if [ ! -e "$bin/debian.tar" ] && unshare --net --mount true 2>/dev/null; then
  mkdir -p "$bin"
  mmdebstrap --quiet --variant=essential --include=systemd-sysv,passwd bookworm "$bin/debian.new.tar"
  mv "$bin/debian.new.tar" "$bin/debian.tar"
fi
