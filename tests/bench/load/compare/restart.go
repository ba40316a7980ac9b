package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"diskv/tests/process"
)

// restartResults are the results of --restart.
type restartResults struct {
	origin
	Keys int          `json:"keys"`
	Rows []restartRow `json:"rows"`
}

type restartRow struct {
	System  string  `json:"system"`
	Rate    int     `json:"keys_per_second"` // through the pipe
	Restart float64 `json:"restart_seconds"` // until the first write
}

// compareRestarts loads a single diskvd and a single Valkey, kills them, and starts them again.
func (b *bench) compareRestarts(ctx context.Context, keys int) (*restartResults, error) {
	o, err := b.prepare(ctx, valkey)
	if err != nil {
		return nil, err
	}
	diskvd := filepath.Join(b.dir, "diskvd")
	a, err := process.FreePorts(2)
	if err != nil {
		return nil, err
	}
	r := &restartResults{origin: o, Keys: keys}
	for _, s := range []*system{
		single(diskv, a[0], diskvd, "--dir", "data", "--listen", a[0]),
		single(valkey, a[1], durableValkeyLine("data", a[1])...),
	} {
		row, err := s.loadAndRestart(ctx, keys, b.dir)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
		b.printf("%+v\n", row)
		r.Rows = append(r.Rows, row)
	}
	return r, nil
}

func (s *system) loadAndRestart(ctx context.Context, keys int, parent string) (row restartRow, err error) {
	dir, err := os.MkdirTemp(parent, "bench-compare-")
	if err != nil {
		return row, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	defer s.kill()
	if err := s.start(ctx, dir); err != nil {
		return row, err
	}
	addr, begun := s.addrs[0], time.Now()
	if err := shapes[0].write(addr, keys, func(i int) int { return i }); err != nil {
		return row, err
	}
	row = restartRow{System: s.name, Rate: int(float64(keys) / time.Since(begun).Seconds())}
	if s.name == valkey { // the child that rewrites its file would outlive the kill
		if err := process.Await(ctx, "the end of the rewrite", reports(addr, "aof_rewrite_in_progress:0")); err != nil {
			return row, err
		}
	}
	s.kill()
	begun = time.Now()
	if err := s.start(ctx, dir); err != nil {
		return row, err
	}
	row.Restart = time.Since(begun).Seconds()
	size, err := ask(addr, "DBSIZE")
	if err == nil && size.Int != int64(keys) {
		err = fmt.Errorf("%d of %d keys are left after the restart", size.Int, keys)
	}
	return row, err
}
