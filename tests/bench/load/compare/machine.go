package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// machine describes the machine of the measurements.
type machine struct {
	Cores      int    `json:"cores"`
	Processor  string `json:"processor"`
	Memory     int64  `json:"memory_bytes"`
	Kernel     string `json:"kernel"`
	FileSystem string `json:"file_system"` // of the data directories
}

// thisMachine describes this machine and the file system of a directory.
func thisMachine(dir string) (machine, error) {
	m := machine{Cores: runtime.NumCPU(), Processor: runtime.GOARCH}
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return m, err
	}
	if cpus, _ := proc.CPUInfo(); len(cpus) > 0 {
		m.Processor = cmp.Or(cpus[0].ModelName, m.Processor)
	}
	memory, memoryErr := proc.Meminfo()
	release, releaseErr := proc.SysctlStrings("kernel.osrelease")
	mounts, mountsErr := procfs.GetMounts()
	if err := errors.Join(memoryErr, releaseErr, mountsErr); err != nil {
		return m, err
	}
	m.Memory, m.Kernel = int64(*memory.MemTotalBytes), strings.Join(release, " ")
	m.FileSystem, err = fileSystem(mounts, dir)
	return m, err
}

// fileSystem returns the type of the file system for an absolute path.
func fileSystem(mounts []*procfs.MountInfo, path string) (string, error) {
	kind, longest := "", -1
	for _, m := range mounts {
		inside := m.MountPoint == "/" || strings.HasPrefix(path+"/", m.MountPoint+"/")
		if inside && len(m.MountPoint) >= longest { // a later mount hides an earlier one
			kind, longest = m.FSType, len(m.MountPoint)
		}
	}
	switch kind {
	case "":
		return "", fmt.Errorf("no mount holds %s", path)
	case "tmpfs", "ramfs":
		return "", fmt.Errorf("%s is on %s, where a sync costs nothing: name a directory on a disk with --dir", path, kind)
	}
	return kind, nil
}

// syncs has the durations of a small synced append, in microseconds.
type syncs struct {
	P50 float64 `json:"p50_us"`
	P99 float64 `json:"p99_us"`
}

// probe measures small appends to a file, each with a sync.
func probe(dir string) (s syncs, err error) {
	const appends, size = 300, 512
	f, err := os.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	times := make([]float64, 0, appends)
	for range appends {
		begun := time.Now()
		if _, err := f.Write(make([]byte, size)); err != nil {
			return s, err
		}
		if err := syscall.Fdatasync(int(f.Fd())); err != nil {
			return s, fmt.Errorf("sync %s: %w", f.Name(), err)
		}
		times = append(times, float64(time.Since(begun))/float64(time.Microsecond))
	}
	slices.Sort(times)
	return syncs{P50: times[appends/2], P99: times[appends*99/100]}, nil
}
