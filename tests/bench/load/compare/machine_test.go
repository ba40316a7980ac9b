package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"diskv/tests/support/process"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"
)

func TestFileSystemOfADirectory(t *testing.T) {
	mounts := []*procfs.MountInfo{
		{MountPoint: "/", FSType: "ext4"}, {MountPoint: "/tmp", FSType: "tmpfs"},
		{MountPoint: "/data", FSType: "xfs"}, {MountPoint: "/data/fast", FSType: "btrfs"},
	}
	for path, want := range map[string]string{"/": "ext4", "/home/x": "ext4", "/data": "xfs", "/database": "ext4", "/data/fast/x": "btrfs"} {
		got, err := fileSystem(mounts, path)
		require.NoError(t, err)
		require.Equal(t, want, got, path)
	}
	_, err := fileSystem(mounts, "/tmp/x")
	require.ErrorContains(t, err, "/tmp/x is on tmpfs, where a sync costs nothing")
	_, err = fileSystem(nil, "/x")
	require.Error(t, err)
}

func TestProbeLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	s, err := probe(dir)
	require.NoError(t, err)
	require.Positive(t, s.P50)
	require.LessOrEqual(t, s.P50, s.P99)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestUsageOfASystem(t *testing.T) {
	dir := t.TempDir()
	s := &system{name: valkey, servers: []*server{{name: "data", line: []string{"sleep", "600"}, ready: func() error { return nil }}}}
	require.NoError(t, s.start(t.Context(), dir))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "data", "x"), make([]byte, 100_000), 0o600))
	require.Eventually(t, func() bool { // a new process has no pages yet
		f, err := s.footprint(dir)
		return err == nil && f.Memory > 0
	}, process.Patience, time.Millisecond)
	f, err := s.footprint(dir)
	require.NoError(t, err)
	require.Positive(t, f.Memory)
	require.GreaterOrEqual(t, f.Highest, f.Memory)
	require.GreaterOrEqual(t, f.Disk, int64(100_000))
	_, err = s.processorTime()
	require.NoError(t, err)
	s.kill()
	_, err = s.processorTime()
	require.ErrorIs(t, err, process.ErrEnded)
}

func TestEarlyEndOfAServerIsReported(t *testing.T) {
	s := &system{servers: []*server{{name: "broken", line: []string{"sh", "-c", "echo no such option; exit 3"}, ready: func() error { return io.EOF }}}}
	err := s.start(t.Context(), t.TempDir())
	require.ErrorContains(t, err, "exit status 3")
	require.ErrorContains(t, err, "no such option")
}

func TestWrongFlagsAreReported(t *testing.T) {
	for want, args := range map[string][]string{
		"no --out":              nil,
		"--rounds":              {"--out", "x", "--rounds", "0"},
		`no part "redis"`:       {"--out", "x", "--parts", "zones,redis"},
		`unexpected argument`:   {"--out", "x", "y"},
		"performance.json":      {"--out", t.TempDir(), "--render"},
		"where a sync costs no": {"--out", t.TempDir(), "--dir", "/dev/shm"},
	} {
		require.ErrorContains(t, run(t.Context(), args, io.Discard), want)
	}
}
