#!/usr/bin/env bash
# Usage: node.sh N 3<NETWORK NAMESPACE OF THE BRIDGE
# Runs containerd, kubelet and kube-proxy in the sandbox of node-N.
set -euo pipefail
[ $$ = 1 ] || { echo "only add-node.sh may start $0" >&2; exit 2; }
. "$(dirname "$0")/programs.sh"
node=node-$1
cd /run

ip link add eth0 type veth peer name "$node" netns /proc/1/fd/3
nsenter --net=/proc/1/fd/3 ip link set "$node" master nodes up
exec 3<&-
ip address add "10.0.0.$1/24" dev eth0
ip link set eth0 up
ip route add default via 10.0.0.254
for other in {1..9}; do
  [ "$other" = "$1" ] || ip route add "10.1.$other.0/24" via "10.0.0.$other"
done
echo 1 >/proc/sys/net/ipv4/ip_forward

# The files of pods are on a disk, because in a tmpfs they would count toward memory limits.
mkdir "$RIG/$node/kubelet"
mount --mkdir --bind "$RIG/$node/kubelet" /var/lib/kubelet
mount -t tmpfs none /var/log
mount --make-rshared /

# A kubelet wants these values, which belong to no namespace. It gets plain files instead.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

mkdir cni
cat >cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.1.$1.0/24"}
}]}
END
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_apparmor = true
disable_hugetlb_controller = true
restrict_oom_score_adj = true
cni = {bin_dir = "$TOOLS/debian/usr/lib/cni", conf_dir = "/run/cni"}
END
start containerd --config containerd.toml
await ctr version
for archive in "$RIG"/images/*.tar; do
  ctr -n k8s.io images import "$archive"
done
ctr -n k8s.io images tag "localhost/diskv:$(cat "$REPOSITORY/dist/version")" localhost/diskv:next

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
protectKernelDefaults: true
makeIPTablesUtilChains: false
cgroupDriver: cgroupfs
failSwapOn: false
oomScoreAdj: 0
clusterDNS: [10.0.0.254]
clusterDomain: cluster.local
resolvConf: ""
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
localStorageCapacityIsolation: false
volumePluginDir: /var/lib/kubelet/volume-plugins
# Shorter timers: for a changed Secret to reach a pod, for a dead node, and for the restart of a container.
syncFrequency: 20s
nodeLeaseDurationSeconds: 12
featureGates: {KubeletCrashLoopBackOffMax: true}
crashLoopBackOff: {maxContainerRestartPeriod: 5s}
END
start kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.0.0.$1" --hostname-override "$node" \
  --housekeeping-interval 1m
# With these zeros, it leaves the machine's limits of conntrack alone.
start kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override "$node" --proxy-mode nftables --masquerade-all --oom-score-adj 0 \
  --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
wait
