package datadir

import (
	"fmt"
	"runtime"

	"diskv/internal/record"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/snapshot"
)

// The records that a load reads ahead, so that each core has work. Each of them may keep a block of 256 KiB, and its items.
const (
	aheadPerCore   = 8
	mostAhead      = 128
	memoryPerAhead = 16 << 20 // of the data limit
)

// readSnapshot verifies and loads a snapshot file of a group. It passes each record to see.
func (w *Workspace) readSnapshot(fsys vfs.FS, service paxos.Service, group uint64, path string, see func(record []byte)) (*replica.LoadedSnapshot, error) {
	rd, err := snapshot.Open(fsys, path)
	if err != nil {
		return nil, fmt.Errorf("open snapshot: %w", err)
	}
	defer func() { _ = rd.Close() }()
	return w.load(rd, service, group, kv.RestoreBounds{}, see)
}

// load builds the state in a snapshot on all cores.
func (w *Workspace) load(rd *snapshot.Reader, service paxos.Service, group uint64, bounds kv.RestoreBounds, see func(record []byte)) (*replica.LoadedSnapshot, error) {
	source := record.Source{Keeps: w.recordsAhead(), Start: startJob}
	source.Next = func() ([]byte, error) {
		b, err := rd.Next()
		see(b)
		return b, err
	}
	rd.Keep(source.Keeps)
	m, err := w.restoreMachine(service, group, source, bounds)
	if err != nil {
		return nil, fmt.Errorf("load snapshot %s: %w", rd.Info().Path, err)
	}
	return &replica.LoadedSnapshot{Header: ReplicaHeader(rd.Header()), Machine: m}, nil
}

func (w *Workspace) recordsAhead() int {
	n := min(aheadPerCore*runtime.GOMAXPROCS(0), mostAhead)
	if limit := w.config.Memory; limit > 0 {
		n = min(n, int(limit/memoryPerAhead)+1)
	}
	return n
}

// startJob implements [record.Source.Start].
func startJob(job func()) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		job()
	}()
	return func() { <-done }
}
