#!/usr/bin/env bash
# Usage: sandbox.sh NAME COMMAND...
# Runs a command as the first process of new namespaces, in new cgroups of that name. It sees only its own
# processes, has no network, and can change neither the machine's kernel settings nor its root file system.
set -euo pipefail
. "$(dirname "$0")/cgroups.sh"

if [ $$ != 1 ]; then
  enter_cgroups "$1"
  exec unshare --net --mount --pid --uts --ipc --cgroup --propagation private --fork --kill-child "$0" "$@"
fi

umount --lazy /sys
mount -t proc proc /proc
mount -t sysfs -o ro sysfs /sys
mount_cgroups
for dir in /run /dev/shm /var/lib; do
  mount -t tmpfs -o mode=755 none $dir
done

# Only /proc/sys/net belongs to a namespace.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys

mountpoint -q "$RIG" || mount --bind "$RIG" "$RIG"
mount -o remount,bind,ro /

hostname "$1"
ip link set lo up
exec "${@:2}"
