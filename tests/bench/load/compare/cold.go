package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"diskv/tests/bench/load/loop"
	"diskv/tests/support/process"
)

// This part compares single nodes whose data is far larger than their memory. The machine may still have RAM for all
// files, so they leave the page cache before each load.

const (
	coldKeys       = 400_000 // at scale 1
	coldValueBytes = 4000
	coldClients    = 32
	hotShare       = 100 // the divisor of the keys for the hot ones

	// Longer loads would bring the cold keys back into the page cache.
	maxColdDuration = 2 * time.Second
	maxColdRounds   = 3
)

// coldLoad sends one command for random keys.
type coldLoad struct {
	title string
	reads float64
	hot   bool
}

var coldLoads = []coldLoad{{"GET, hot keys", 1, true}, {"GET, all keys", 1, false}, {"SET, hot keys", 0, true}, {"SET, all keys", 0, false}}

func (l coldLoad) systems() []string {
	if l.reads > 0 {
		return []string{diskv, kvrocks}
	}
	return []string{diskv, kvrocks, syncingKvrocks}
}

func newKvrocks(name, dir, addr, sync string) *system {
	host, port, _ := net.SplitHostPort(addr)
	s := single(name, addr, "kvrocks", "--dir", dir, "--bind", host, "--port", port,
		"--rocksdb.block_cache_size", "128", "--rocksdb.write_buffer_size", "32", "--rocksdb.write_options.sync", sync)
	s.servers[0].name = dir
	return s
}

// compareCold measures diskv with values-on-disk beside Kvrocks.
func (b *bench) compareCold(ctx context.Context) (*results, error) {
	set := b.settings
	r := &results{origin: b.origin, Settings: settings{
		Rounds: min(set.Rounds, maxColdRounds), Duration: min(set.Duration, maxColdDuration), Warmup: min(set.Warmup, maxColdDuration/2),
		Keys: set.scaled(coldKeys), ValueBytes: coldValueBytes,
	}}
	if err := b.startCold(ctx, r); err != nil {
		return nil, err
	}
	for round := range r.Settings.Rounds {
		for i, l := range coldLoads {
			for _, name := range rotated(l.systems(), round+i) {
				m, err := b.measureCold(ctx, b.system(name), l, r.Settings)
				if err != nil {
					return nil, fmt.Errorf("round %d: %s on %s: %w", round+1, l.title, name, err)
				}
				m.Round = round
				r.Measured = append(r.Measured, m)
				b.printf("round %d %-14s %-18s %7.0f/s p99 %6.1f ms CPU %5.0f us\n", round+1, l.title, name, throughput(m), p99(m), cost(m))
			}
		}
	}
	for _, name := range []string{diskv, kvrocks} {
		f, err := b.system(name).footprint(b.dir)
		if err != nil {
			return nil, err
		}
		r.Footprints = append(r.Footprints, f)
	}
	return r, nil
}

func coldOptions(s *system, keys int) loop.Options {
	return loop.Options{Addrs: s.addrs, Clients: coldClients, Pipeline: 1, Keys: keys, ValueBytes: coldValueBytes, Timeout: process.Patience}
}

// startCold fills the systems, and starts them again. The Kvrocks that fsyncs gets a copy of the other one's files.
func (b *bench) startCold(ctx context.Context, r *results) error {
	a, err := process.FreePorts(3)
	if err != nil {
		return err
	}
	ours := single(diskv, a[0], "./diskvd", "--dir", "data", "--listen", a[0], "--max-memory", "256MiB")
	theirs := newKvrocks(kvrocks, "kvrocks-data", a[1], "no")
	if _, err := b.start(ctx, ours, theirs); err != nil {
		return err
	}
	if _, err := ask(a[0], "CONFIG", "SET", "values-on-disk", "yes"); err != nil {
		return err
	}
	for _, s := range b.systems {
		o := coldOptions(s, r.Settings.Keys)
		o.Fill = true
		o.Pipeline = 8
		filled, err := loop.Run(ctx, o)
		if err != nil {
			return fmt.Errorf("fill %s: %w", s.name, err)
		}
		b.printf("%s has taken %d keys in %.1f s\n", s.name, filled.Requests, filled.Seconds)
		if err := awaitIdle(ctx, s); err != nil {
			return err
		}
	}
	b.stop()
	if err := os.CopyFS(filepath.Join(b.dir, "kvrocks-copy"), os.DirFS(filepath.Join(b.dir, "kvrocks-data"))); err != nil {
		return err
	}
	r.Servers, err = b.start(ctx, ours, theirs, newKvrocks(syncingKvrocks, "kvrocks-copy", a[2], "yes"))
	return err
}

// measureCold runs a load. Its CPU time includes the background work that follows.
func (b *bench) measureCold(ctx context.Context, s *system, l coldLoad, set settings) (m measured, err error) {
	if err := dropPages(filepath.Join(b.dir, s.servers[0].name)); err != nil {
		return m, err
	}
	o := coldOptions(s, set.Keys)
	o.Reads = l.reads
	if l.hot {
		o.Keys = max(set.Keys/hotShare, 1)
	}
	if l.hot && l.reads > 0 && set.Warmup > 0 {
		o.Duration = set.Warmup
		if _, err := loop.Run(ctx, o); err != nil {
			return m, err
		}
	}
	before, err := s.processorTime()
	if err != nil {
		return m, err
	}
	o.Duration = set.Duration
	report, err := loop.Run(ctx, o)
	if err != nil {
		return m, err
	}
	if report.Failed()+report.Missing > 0 {
		return m, fmt.Errorf("%d keys were missing; errors: %v", report.Missing, report.Errors)
	}
	if err := awaitIdle(ctx, s); err != nil {
		return m, err
	}
	after, err := s.processorTime()
	return measured{Workload: l.title, System: s.name, Report: report, Processor: after - before, Lasted: report.Seconds}, err
}

// dropPages removes the files below a directory from the page cache.
func dropPages(dir string) error {
	syscall.Sync() // dirty pages would stay
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		f, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		return errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
	})
}

// coldRows returns a row for each load and each kind of Kvrocks.
func (r *results) coldRows() (rows []row) {
	for _, l := range coldLoads {
		for _, peer := range l.systems()[1:] {
			title := l.title
			if peer == syncingKvrocks {
				title += ", beside " + peer
			}
			rows = append(rows, r.compared(l.title, peer).row(title))
		}
	}
	return rows
}
