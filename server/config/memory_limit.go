package config

import (
	"cmp"
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
	"sync"

	"diskv/internal/host"
)

// DefaultMaxMemory returns the default of --max-memory in bytes: nine tenths of the memory of the
// machine, of the process's cgroup, or of what ulimit -v leaves.
func DefaultMaxMemory() int64 { return availableMemory() / 10 * 9 }

// EarlierMaxMemory returns the limit that counts below feature level 0.3. The default was three quarters then, and saw neither
// memory.high nor ulimit -v. A group that may still be rolled back must not outgrow that, and its upgrade must not lower it.
func (o *Options) EarlierMaxMemory() int64 {
	if o.MaxMemoryBytes == DefaultMaxMemory() {
		return earlierMemory() / 4 * 3
	}
	return o.MaxMemoryBytes
}

var availableMemory = sync.OnceValue(func() int64 {
	limit, used := host.AddressSpace()
	return min(earlierMemory(), cgroupMemory(os.DirFS("/"), "memory.high"), addressableMemory(limit, used))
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

// cgroupMemory returns the smallest memory limit of the process's cgroup and its
// parents, in version 1 or 2. Without a limit it returns the largest number. also names further files of version 2.
func cgroupMemory(root fs.FS, also ...string) int64 {
	limit := int64(math.MaxInt64)
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return limit
	}
	for line := range strings.Lines(string(groups)) { // number:controllers:path
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		mount, files := "sys/fs/cgroup", append([]string{"memory.max"}, also...)
		if strings.Contains(","+fields[1]+",", ",memory,") {
			mount, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if fields[1] != "" {
			continue
		}
		for at := path.Clean("/" + fields[2]); ; at = path.Dir(at) {
			for _, file := range files {
				text, err := fs.ReadFile(root, path.Join(mount, at, file))
				if n, wrong := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && wrong == nil && n > 0 {
					limit = min(limit, n)
				}
			}
			if at == "/" {
				break
			}
		}
	}
	return limit
}
