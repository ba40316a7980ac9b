package config

import (
	"cmp"
	"io/fs"
	"math"
	"os"
	"sync"

	"diskv/internal/sys/cgroup"
	"diskv/internal/sys/host"
)

// DefaultMaxMemory returns the default of --max-memory in bytes: nine tenths of the memory of the
// machine or container, of the process's cgroup, or of what ulimit -v leaves.
func DefaultMaxMemory() int64 { return availableMemory() / 10 * 9 }

var availableMemory = sync.OnceValue(func() int64 {
	limit, used := host.AddressSpace()
	return min(earlierMemory(), containerMemory(os.DirFS("/")), addressableMemory(limit, used))
})

// earlierMemory returns the memory of the machine, or the hard limit of the cgroup.
var earlierMemory = sync.OnceValue(func() int64 {
	return min(cmp.Or(int64(host.Memory()), math.MaxInt64), cgroupMemory(os.DirFS("/")))
})

// addressableMemory returns the memory that fits into a limited address space, of which the runtime has reserved more than a GiB at
// its start. Further threads take some. The heap needs more addresses than memory: it returns only the memory of a
// freed block, and a larger block does not fit there.
func addressableMemory(limit, used uint64) int64 {
	const threads, least = 256 << 20, 64 << 20
	if limit == 0 {
		return math.MaxInt64
	}
	return max((int64(limit)-int64(used)-threads)/3*2, least)
}

// containerMemory returns the smallest limit that the files of the system show, or else the largest number.
//
// A container cannot see the cgroups above its own, where its limit often is. LXC then shows the limit as MemTotal.
func containerMemory(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	if kib, ok := cgroup.Number(root, "proc/meminfo", "MemTotal:"); ok && kib > 0 {
		limit = kib << 10
	}
	for _, dir := range cgroup.Dirs(root, "self") {
		limit = min(limit, cgroup.Limit(root, dir))
	}
	return limit
}

// cgroupMemory returns the smallest hard limit of the process's cgroup and its parents, at their usual paths.
func cgroupMemory(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	for _, dir := range cgroup.UsualDirs(root) {
		limit = min(limit, cgroup.HardLimit(root, dir))
	}
	return limit
}
