package bubble

import (
	"os"
	"runtime/debug"

	"diskv/internal/vfs"
)

// memoryDir is a file system in memory on Linux. It must have minFreeBytes, which that of a container rarely has.
const (
	memoryDir    = "/dev/shm"
	minFreeBytes = 8 << 30
)

// SaveCPU is for the TestMain of a package that starts many servers in bubbles. With the build tag e2e it does nothing.
//
// It makes garbage collections rarer, and moves temporary files into memory, unless TMPDIR is set.
// No test in a bubble can observe an fsync, but the disk would take a fifth of their CPU time.
func SaveCPU() {
	if Real {
		return
	}
	debug.SetGCPercent(200)
	free, err := vfs.OS.FreeBytes(memoryDir)
	if err == nil && free >= minFreeBytes && os.Getenv("TMPDIR") == "" {
		_ = os.Setenv("TMPDIR", memoryDir)
	}
}
