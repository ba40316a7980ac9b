package config

import (
	"cmp"
	"io/fs"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"diskv/internal/host"
)

// DefaultMaxMemory returns the default of --max-memory in bytes: nine tenths of the memory of the
// machine or container, of the process's cgroup, or of what ulimit -v leaves.
func DefaultMaxMemory() int64 { return availableMemory() / 10 * 9 }

// EarlierMaxMemory returns the limit that counts below feature level 0.3. The default was three quarters then, and saw only
// earlierMemory. A group that may still be rolled back must not outgrow that, and its upgrade must not lower it.
func (o *Options) EarlierMaxMemory() int64 {
	if o.MaxMemoryBytes == DefaultMaxMemory() {
		return earlierMemory() / 4 * 3
	}
	return o.MaxMemoryBytes
}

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
// A container cannot see the cgroups above its own, where its limit often is. LXC then shows the limit as
// MemTotal, and cgroup version 1 as hierarchical_memory_limit.
func containerMemory(root fs.FS) int64 {
	limit := cgroupMemory(root)
	if kib := readLimit(root, "proc/meminfo", "MemTotal:"); kib < limit>>10 {
		limit = kib << 10
	}
	for _, dir := range cgroupDirs(root, slices.Concat(usualMounts, cgroupMounts(root))) {
		limit = min(limit, hardLimit(root, dir), readLimit(root, dir+"/memory.high", ""), readLimit(root, dir+"/memory.stat", "hierarchical_memory_limit "))
	}
	return limit
}

// cgroupMemory returns the smallest hard limit of the process's cgroup and its parents, at their usual paths.
func cgroupMemory(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	for _, dir := range cgroupDirs(root, usualMounts) {
		limit = min(limit, hardLimit(root, dir))
	}
	return limit
}

func hardLimit(root fs.FS, dir string) int64 {
	return min(readLimit(root, dir+"/memory.max", ""), readLimit(root, dir+"/memory.limit_in_bytes", ""))
}

// readLimit returns the positive number after a prefix in some line of a file, or else the largest number.
func readLimit(root fs.FS, file, prefix string) int64 {
	text, _ := fs.ReadFile(root, file) // each system has only some of the files
	for line := range strings.Lines(string(text)) {
		rest, found := strings.CutPrefix(line, prefix)
		number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
		if n, err := strconv.ParseInt(number, 10, 64); found && err == nil && n > 0 {
			return n
		}
	}
	return math.MaxInt64
}

// cgroupMount is a directory that shows a cgroup with memory limits, and those below it.
type cgroupMount struct {
	dir, cgroup string
	version     int
}

var usualMounts = []cgroupMount{{"/sys/fs/cgroup/memory", "/", 1}, {"/sys/fs/cgroup", "/", 2}}

// cgroupMounts returns the mounts that the kernel lists.
func cgroupMounts(root fs.FS) (all []cgroupMount) {
	text, _ := fs.ReadFile(root, "proc/self/mountinfo")
	for line := range strings.Lines(string(text)) { // id parent device root directory ... - type source options
		before, after, _ := strings.Cut(line, " - ")
		mount, system := strings.Fields(before), strings.Fields(after)
		switch {
		case len(mount) < 5 || len(system) < 3:
		case system[0] == "cgroup" && listsMemory(system[2]):
			all = append(all, cgroupMount{mount[4], mount[3], 1})
		case system[0] == "cgroup2":
			all = append(all, cgroupMount{mount[4], mount[3], 2})
		}
	}
	return all
}

func listsMemory(controllers string) bool { return strings.Contains(","+controllers+",", ",memory,") }

// cgroupDirs returns the directories in which some mounts would show the process's cgroup and its parents.
func cgroupDirs(root fs.FS, mounts []cgroupMount) (dirs []string) {
	text, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(text)) { // number:controllers:path
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		for _, m := range mounts {
			if m.version == 1 && listsMemory(fields[1]) || m.version == 2 && fields[1] == "" {
				dirs = append(dirs, m.dirsOf(fields[2])...)
			}
		}
	}
	return dirs
}

// dirsOf returns the directories of a cgroup and its parents, without the leading slash.
func (m cgroupMount) dirsOf(cgroup string) (dirs []string) {
	below, shown := strings.CutPrefix(cgroup+"/", strings.TrimSuffix(m.cgroup, "/")+"/")
	if !shown {
		return nil
	}
	for at := path.Clean("/" + below); ; at = path.Dir(at) {
		dirs = append(dirs, path.Join(".", m.dir, at))
		if at == "/" {
			return dirs
		}
	}
}
