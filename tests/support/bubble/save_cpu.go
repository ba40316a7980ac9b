package bubble

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"

	"diskv/internal/sys/vfs"
)

// memoryDir is a file system in memory on Linux. It must have minFreeBytes, which that of a container rarely has.
const (
	memoryDir    = "/dev/shm"
	minFreeBytes = 8 << 30
	dirPrefix    = memoryDir + "/diskv-tests-" // and the id of the process
)

// SaveCPU is for the TestMain of a package that starts many servers in bubbles. With the build tag e2e, and for benchmarks, it does nothing.
//
// It makes garbage collections rarer, and moves temporary files into memory, unless TMPDIR is set.
// No test in a bubble can observe an fsync, but the disk would take a fifth of their CPU time.
func SaveCPU() {
	flag.Parse()
	if Real || flag.Lookup("test.bench").Value.String() != "" {
		return
	}
	debug.SetGCPercent(200)
	free, err := vfs.OS.FreeBytes(memoryDir)
	if err != nil || free < minFreeBytes || os.Getenv("TMPDIR") != "" {
		return
	}
	removeLeftovers()
	dir := dirPrefix + strconv.Itoa(os.Getpid())
	if err := os.Mkdir(dir, 0o700); err == nil {
		_ = os.Setenv("TMPDIR", dir)
	}
}

// removeLeftovers removes the directories of tests that have ended. Those of a killed one would take memory until a reboot.
func removeLeftovers() {
	dirs, _ := filepath.Glob(dirPrefix + "*")
	for _, dir := range dirs {
		_, err := os.Stat("/proc/" + strings.TrimPrefix(dir, dirPrefix))
		if errors.Is(err, fs.ErrNotExist) {
			_ = os.RemoveAll(dir)
		}
	}
}
