#!/usr/bin/env bash
# Usage: up.sh COMMAND...
# Runs a command, such as bash, beside a new cluster, and removes the cluster afterwards.
# The command finds the cluster's files in $RIG, and the sources in $REPOSITORY.
# It fails if a kernel setting of the machine has changed, or if anything is left.
set -euo pipefail
rig=$(cd "$(dirname "$0")" && pwd)
. "$rig/cgroups.sh"

refuse() { echo "$1" >&2; exit 1; }
unshare --net --mount true 2>/dev/null || refuse "the cluster needs root and namespaces"
hierarchies | grep -qx memory || refuse "the cluster needs cgroup version 1: boot with systemd.unified_cgroup_hierarchy=0"
for program in buildah ip nft openssl; do
  command -v $program >/dev/null || refuse "the cluster needs $program: install Debian's buildah, iproute2, nftables and openssl"
done

# settings prints what kubelet, kube-proxy and the CNI plugins change on a machine of their own.
settings() {
  grep -sH '' /proc/sys/vm/{overcommit_memory,panic_on_oom} /proc/sys/kernel/{panic,panic_on_oops,hostname,keys/root_max*} \
    /proc/sys/net/{ipv4/ip_forward,ipv4/conf/all/route_localnet,bridge/*} /sys/module/nf_conntrack/parameters/hashsize \
    /proc/sys/net/netfilter/nf_conntrack_{max,tcp_be_liberal,tcp_timeout_established,tcp_timeout_close_wait} || true
}

# The kernel removes a cgroup only when it has no process, and the mounts and networks end with the processes.
remove() {
  local status=$?
  trap '' INT TERM HUP QUIT
  kill -KILL "${sandbox:-}" 2>/dev/null || true
  wait 2>/dev/null
  remove_cgroups "$name" || status=1
  rm -rf "$RIG" || status=1
  if ! diff <(echo "$before") <(settings) >&2; then
    echo "FAIL: these kernel settings of the machine have changed" >&2
    status=1
  fi
  exit $status
}

before=$(settings)
RIG=$(mktemp -d --tmpdir diskv-k8s-XXXXXX)
name=${RIG##*/}
trap remove EXIT
trap 'exit 130' INT TERM HUP QUIT

repository=$(cd "$rig/../../.." && pwd)
tools=$repository/bin/kubernetes
mkdir "$RIG/tmp"
# Should this script be killed, the kernel ends the sandbox.
setpriv --pdeathsig KILL env -i RIG="$RIG" REPOSITORY="$repository" TOOLS="$tools" HOME="$RIG" TMPDIR="$RIG/tmp" TERM="${TERM:-}" \
  KUBECONFIG="$RIG/kubeconfig" PATH="$rig:$RIG/bin:$tools/bin:$tools/debian/usr/bin:$tools/debian/usr/sbin:$PATH" \
  sandbox.sh "$name" cluster.sh "$@" <&0 &
sandbox=$!
wait $sandbox
