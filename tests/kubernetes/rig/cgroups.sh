# Functions for cgroups of version 1. They touch only children of the caller's own cgroups.

# hierarchies prints the controllers of each hierarchy, such as "cpu,cpuacct" or "name=systemd".
hierarchies() { awk -F: '$2 { print $2 }' /proc/self/cgroup; }

# own_cgroups prints the directory of the caller's cgroup in each hierarchy.
own_cgroups() { awk -F: '$2 { sub(/^name=/, "", $2); print "/sys/fs/cgroup/" $2 $3 }' /proc/self/cgroup; }

# enter_cgroups NAME moves the caller into a new child of each of its cgroups.
enter_cgroups() {
  local parent child
  for parent in $(own_cgroups); do
    child=$parent/$1
    mkdir "$child"
    if [ -e "$child/cpuset.cpus" ]; then
      cat "$parent/cpuset.cpus" >"$child/cpuset.cpus"
      cat "$parent/cpuset.mems" >"$child/cpuset.mems"
      echo 1 >"$child/cgroup.clone_children"
    fi
    # Otherwise all programs of a sandbox together get the CPU time of one program beside it.
    [ ! -e "$child/cpu.shares" ] || echo 8192 >"$child/cpu.shares"
    echo $$ >"$child/cgroup.procs"
  done
}

# mount_cgroups mounts each hierarchy. In a new cgroup namespace, the caller's cgroup is its root.
mount_cgroups() {
  local controllers
  mount -t tmpfs -o mode=755 none /sys/fs/cgroup
  for controllers in $(hierarchies); do
    mount --mkdir -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/${controllers#name=}"
  done
}

# remove_cgroups NAME removes these children, deepest first. It waits for their processes to end.
remove_cgroups() {
  local parent deadline=$((SECONDS + 120))
  for parent in $(own_cgroups); do
    while [ -e "$parent/$1" ]; do
      find "$parent/$1" -depth -type d -delete 2>/dev/null && break
      ((SECONDS < deadline)) || { echo "FAIL: processes are left in $parent/$1" >&2; return 1; }
      sleep 0.2
    done
  done
}
