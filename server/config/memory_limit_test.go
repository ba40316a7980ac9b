package config

import (
	"math"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestMemoryLimitOfCgroups(t *testing.T) {
	for name, tt := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no cgroups": {nil, math.MaxInt64},
		"version 2, the limit is further up": {map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/memory.max": "max\n", "sys/fs/cgroup/a/memory.max": "5000\n",
		}, 5000},
		"version 2, throttled earlier": {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "7000\n", "sys/fs/cgroup/memory.high": "6000\n"}, 6000},
		"version 2, in a container":    {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "7000\n"}, 7000},
		"version 1, in a container that sees the host's paths": {map[string]string{
			"proc/self/cgroup":                            "5:cpu,cpuacct:/x\n4:memory:/docker/1\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes":  "9000\n",
			"sys/fs/cgroup/cpu/x/memory.limit_in_bytes":   "1\n",
			"sys/fs/cgroup/memory/x/memory.limit_in_byte": "1\n",
		}, 9000},
		"LXC": {map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/memory.max": "max\n", "proc/meminfo": "MemTotal:    4 kB\nMemFree: 1 kB\n"}, 4096},
		"version 1, the limit is out of sight": {map[string]string{
			"proc/self/cgroup": "9:memory:/ecs/task/1\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat": "cache 1\nhierarchical_memory_limit 3000\n", "proc/meminfo": "MemTotal: 64 kB\n",
		}, 3000},
		"version 1, a part of it at another path": {map[string]string{
			"proc/self/cgroup": "9:cpu,memory:/box/unit\n", "cgroup/unit/memory.limit_in_bytes": "2000\n", "other/memory.limit_in_bytes": "1\n",
			"proc/self/mountinfo": "30 25 0:26 /box /cgroup rw shared:9 - cgroup cgroup rw,cpu,memory\n31 25 0:26 /bo /other rw - cgroup cgroup rw,cpu,memory\n",
		}, 2000},
	} {
		root := fstest.MapFS{}
		for file, content := range tt.files {
			root[file] = &fstest.MapFile{Data: []byte(content)}
		}
		require.Equal(t, tt.want, containerMemory(root), name)
	}
	require.Positive(t, DefaultMaxMemory())
}

func TestMemoryInALimitedAddressSpace(t *testing.T) {
	const mib = 1 << 20
	require.EqualValues(t, math.MaxInt64, addressableMemory(0, 1280*mib))
	require.EqualValues(t, 1024*mib, addressableMemory(3072*mib, 1280*mib))
	require.Positive(t, addressableMemory(1300*mib, 1280*mib))
}

func TestOnlyTheDefaultDifferedInEarlierReleases(t *testing.T) {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/")}, "sys/fs/cgroup/memory.max": {Data: []byte("7000")}, "sys/fs/cgroup/memory.high": {Data: []byte("6000")}}
	require.EqualValues(t, 7000, cgroupMemory(root))

	available, earlier := availableMemory, earlierMemory
	defer func() { availableMemory, earlierMemory = available, earlier }()
	availableMemory, earlierMemory = func() int64 { return 2000 }, func() int64 { return 8000 }
	require.EqualValues(t, 6000, (&Options{MaxMemoryBytes: 1800}).EarlierMaxMemory())
	require.EqualValues(t, 1000, (&Options{MaxMemoryBytes: 1000}).EarlierMaxMemory())
}
