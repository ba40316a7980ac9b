package config

import (
	"cmp"
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"diskv/internal/host"
)

// DefaultMaxMemory returns the default of --max-memory in bytes: three quarters of the
// memory of the machine or of the process's cgroup.
func DefaultMaxMemory() int64 {
	all := cmp.Or(int64(host.Memory()), math.MaxInt64)
	return min(all, cgroupMemory(os.DirFS("/"))) / 4 * 3
}

// cgroupMemory returns the smallest memory limit of the process's cgroup and its
// parents, in version 1 or 2. Without a limit it returns the largest number.
func cgroupMemory(root fs.FS) int64 {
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
		mount, file := "sys/fs/cgroup", "memory.max"
		if strings.Contains(","+fields[1]+",", ",memory,") {
			mount, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		} else if fields[1] != "" {
			continue
		}
		for at := path.Clean("/" + fields[2]); ; at = path.Dir(at) {
			text, err := fs.ReadFile(root, path.Join(mount, at, file))
			if n, wrong := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && wrong == nil && n > 0 {
				limit = min(limit, n)
			}
			if at == "/" {
				break
			}
		}
	}
	return limit
}
