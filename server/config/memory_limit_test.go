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
	} {
		root := fstest.MapFS{}
		for file, content := range tt.files {
			root[file] = &fstest.MapFile{Data: []byte(content)}
		}
		require.Equal(t, tt.want, cgroupMemory(root, "memory.high"), name)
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
