#!/usr/bin/env bash
# Runs a command as the first process of new namespaces, with an empty podman in memory.
# Its containers reach no other machine, and end with the command.
set -euo pipefail
[ $$ = 1 ] || { echo "only run.sh may start $0" >&2; exit 2; }
for dir in /run /dev/shm /var/lib/containers; do
  mkdir -p $dir
  mount -t tmpfs -o mode=755 none $dir
done
ip link set lo up
# A bridge changes its hardware address when a container leaves. The others must learn it to reach DNS.
echo 1 >/proc/sys/net/ipv4/conf/all/arp_notify

export CONTAINERS_CONF=/run/containers.conf TMPDIR=/run/tmp PACKAGES_ISOLATED=1
export AARDVARK_NO_PROXY=1 # unknown names fail at once
mkdir $TMPDIR
cat >$CONTAINERS_CONF <<END
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
END
# The shell stays, because the first process must collect orphans.
"$@" &
wait $!
