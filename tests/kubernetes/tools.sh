#!/usr/bin/env bash
# Installs the programs of the cluster into bin/kubernetes, unless they are there.
set -euo pipefail
tools=$(cd "$(dirname "$0")/../.." && pwd)/bin/kubernetes
[ ! -e "$tools/complete" ] || exit 0

for program in micromamba apt-get; do
  command -v $program >/dev/null || { echo "the cluster's programs come from conda-forge and Debian: install $program" >&2; exit 1; }
done
rm -rf "$tools"
micromamba create -qy -p "$tools" -c conda-forge \
  kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 coredns=1.8.4

# An installation would start containerd as a service of the machine.
cd "$tools"
apt-get -qq -o APT::Sandbox::User=root download containerd runc containernetworking-plugins
for package in *.deb; do
  dpkg-deb -x "$package" debian
  rm "$package"
done
touch complete
