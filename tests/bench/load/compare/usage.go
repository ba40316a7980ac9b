package main

import (
	"errors"
	"path/filepath"
	"slices"

	"diskv/tests/support/process"

	"github.com/prometheus/procfs"
)

// footprint is the memory and disk use of all processes of a system after the last round.
type footprint struct {
	System  string `json:"system"`
	Memory  int64  `json:"resident_bytes"`
	Highest int64  `json:"highest_resident_bytes"` // sum of the maximum of each process
	Disk    int64  `json:"disk_bytes"`             // allocated blocks of its directories
}

func (s *system) footprint(dir string) (footprint, error) {
	f := footprint{System: s.name}
	for _, p := range s.servers {
		status, err := inspect(p, procfs.Proc.NewStatus)
		if err != nil {
			return f, err
		}
		_, allocated := process.DiskUse(filepath.Join(dir, p.name))
		f.Memory, f.Highest, f.Disk = f.Memory+int64(status.VmRSS), f.Highest+int64(status.VmHWM), f.Disk+allocated
	}
	return f, nil
}

// processorTime returns the CPU time of the system, in seconds.
func (s *system) processorTime() (sum float64, _ error) {
	for _, p := range s.servers {
		seconds, err := p.processorTime()
		if err != nil {
			return 0, err
		}
		sum += seconds
	}
	return sum, nil
}

// processorTime includes the children that have ended, in which Valkey rewrites its append-only file.
func (p *server) processorTime() (float64, error) {
	const ticksPerSecond = 100
	stat, err := inspect(p, procfs.Proc.Stat)
	return stat.CPUTime() + float64(stat.CUTime+stat.CSTime)/ticksPerSecond, err
}

// leaderTime returns the CPU time of the leader or primary, in seconds. It is 0 for etcd.
func (s *system) leaderTime() (float64, error) {
	if s.name == etcd {
		return 0, nil
	}
	addr, err := s.target(false)
	if err != nil {
		return 0, err
	}
	return s.servers[slices.Index(s.addrs, addr)].processorTime()
}

// inspect reads a file of a running process in /proc.
func inspect[T any](p *server, read func(procfs.Proc) (T, error)) (none T, _ error) {
	proc, err := procfs.NewProc(p.PID())
	if err != nil {
		return none, errors.Join(p.Err(), err)
	}
	return read(proc)
}
