package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"diskv/tests/bench/load/loop"
	"diskv/tests/process"
)

// bench is a comparison in progress.
type bench struct {
	dir     string // directory for the programs and the data of the systems
	systems []*system
	say     io.Writer
	results results
}

// compare runs the comparison in a temporary directory below parent. If profiles is not
// empty, diskvd's profiles go to that directory. compare may return complete results
// together with an error.
func compare(ctx context.Context, s settings, parent, profiles string, say io.Writer) (_ *results, err error) {
	parent, err = filepath.Abs(parent)
	if err != nil {
		return nil, err
	}
	b := &bench{say: say}
	b.results.Settings, b.results.Date = s, time.Now().UTC().Format(time.DateOnly)
	if b.results.Machine, err = thisMachine(parent); err != nil {
		return nil, err
	}
	if b.dir, err = os.MkdirTemp(parent, "bench-compare-"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	if err := b.build(ctx); err != nil {
		return nil, err
	}
	if b.systems, err = newSystems(profiles != ""); err != nil {
		return nil, err
	}
	defer func() {
		for _, s := range b.systems {
			s.kill()
		}
	}()
	for _, s := range b.systems {
		if err := b.begin(ctx, s); err != nil {
			return nil, err
		}
	}
	for round := range s.Rounds {
		if err := b.round(ctx, round); err != nil {
			return nil, fmt.Errorf("round %d: %w", round+1, err)
		}
	}
	if err := b.rest(ctx); err != nil {
		return nil, err
	}
	if profiles != "" {
		err = b.profiles(ctx, profiles)
	}
	return &b.results, err
}

// build builds the programs and reads their versions.
func (b *bench) build(ctx context.Context) error {
	b.printf("building diskvd, etcd and load\n")
	diskvd, err := process.Binary()
	if err != nil {
		return err
	}
	if err := os.Symlink(diskvd, filepath.Join(b.dir, "diskvd")); err != nil {
		return err
	}
	for name, pkg := range map[string]string{"etcd": "go.etcd.io/etcd/server/v3", "load": "diskv/tests/bench/load"} {
		if _, err := output(ctx, "", "go", "build", "-o", filepath.Join(b.dir, name), pkg); err != nil {
			return err
		}
	}
	commit, err := output(ctx, "", "git", "describe", "--always", "--dirty")
	if err != nil {
		commit = "unknown"
	}
	compiler, err := output(ctx, "", "go", "env", "GOVERSION")
	if err != nil {
		return err
	}
	e, err := output(ctx, b.dir, "./etcd", "--version")
	if err != nil {
		return err
	}
	r, err := output(ctx, b.dir, "valkey-server", "--version")
	if err != nil {
		return fmt.Errorf("%w (conda-forge has valkey-server)", err)
	}
	number := func(text, before string) string {
		_, after, _ := strings.Cut(text, before)
		word, _, _ := strings.Cut(strings.TrimSpace(after)+" ", " ")
		word, _, _ = strings.Cut(word, "\n")
		return word
	}
	b.results.Versions = []version{
		{diskv, "commit " + commit + ", built with " + compiler},
		{valkey, number(r, "v=")},
		{etcd, number(e, "etcd Version:") + ", built with " + compiler},
	}
	return nil
}

// output runs a command and returns its output.
func output(ctx context.Context, dir string, line ...string) (string, error) {
	cmd := plainCommand(ctx, dir, line)
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", commandLine(line), err, errs.Bytes())
	}
	return strings.TrimSpace(string(out)), nil
}

// begin starts a system, and sets every key of the load program.
func (b *bench) begin(ctx context.Context, s *system) error {
	if err := s.start(ctx, b.dir); err != nil {
		return err
	}
	for _, p := range s.servers {
		b.results.Servers = append(b.results.Servers, command{p.name, commandLine(p.line)})
	}
	r, err := b.load(ctx, s, "--fill", "--clients", "256")
	if err != nil {
		return err
	}
	b.printf("%-6s has %d keys\n", s.name, r.Requests)
	return nil
}

// load runs the load program.
func (b *bench) load(ctx context.Context, s *system, args ...string) (loop.Report, error) {
	var r loop.Report
	out, err := output(ctx, b.dir, b.loadLine(s, args)...)
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		return r, fmt.Errorf("output of load: %w", err)
	}
	return r, nil
}

func (b *bench) loadLine(s *system, args []string) []string {
	set := b.results.Settings
	return slices.Concat([]string{"./load"}, s.loadArgs, args, []string{
		"--keys", strconv.Itoa(set.Keys), "--value-bytes", strconv.Itoa(set.ValueBytes), "--json",
	})
}

// rotated rotates the order of the systems, so that each of them is first equally often.
func rotated(names []string, turn int) []string {
	n := turn % len(names)
	return slices.Concat(names[n:], names[:n])
}

// round runs every load on every system.
func (b *bench) round(ctx context.Context, round int) error {
	s, err := probe(b.dir)
	if err != nil {
		return err
	}
	b.results.Syncs = append(b.results.Syncs, s)
	for i, w := range workloads {
		for _, name := range rotated(w.systems(), round+i) {
			if err := b.measure(ctx, round, w, name); err != nil {
				return fmt.Errorf("%s on %s: %w", w.title, name, err)
			}
		}
	}
	return nil
}

// settle lets the systems finish the work of the previous load.
func (b *bench) settle(ctx context.Context) error {
	syscall.Sync() // no system pays for the writes of another
	process.Sleep(ctx, b.results.Settings.Duration/10)
	return ctx.Err()
}

func (b *bench) system(name string) *system {
	return b.systems[slices.IndexFunc(b.systems, func(s *system) bool { return s.name == name })]
}

// run puts a system under a load.
func (b *bench) run(ctx context.Context, w workload, s *system) (loop.Report, error) {
	if w.command == nil {
		return b.load(ctx, s, w.args(b.results.Settings)...)
	}
	addr, err := s.target(w.follower && s.name == diskv)
	if err != nil {
		return loop.Report{}, err
	}
	return b.benchmark(ctx, w, addr)
}

// measure runs a load on one system while the others are idle.
func (b *bench) measure(ctx context.Context, round int, w workload, name string) error {
	if err := b.settle(ctx); err != nil {
		return err
	}
	s := b.system(name)
	before, err := s.processorTime()
	if err != nil {
		return err
	}
	r, err := b.run(ctx, w, s)
	if err != nil {
		return err
	}
	after, err := s.processorTime()
	m := measured{Round: round, Workload: w.title, System: name, Report: r, Processor: after - before, Lasted: r.Seconds}
	if w.command == nil {
		m.Lasted += b.results.Settings.Warmup.Seconds()
	}
	b.results.Measured = append(b.results.Measured, m)
	b.printf("round %d  %-24s %-6s %9.0f/s  p50 %7.0f  p99 %7.0f  processor %7.1f us  failed %d\n",
		round+1, w.title, name, r.Throughput, r.Latency.P50, r.Latency.P99, cost(m), r.Failed())
	return err
}

// rest measures the systems without a load. It first gives them time to return memory.
func (b *bench) rest(ctx context.Context) error {
	span := 2 * b.results.Settings.Duration
	b.results.Idle = make(map[string]float64)
	for _, sign := range []float64{-1, 1} { // subtract the first reading from the second
		if !process.Sleep(ctx, span) {
			return ctx.Err()
		}
		for _, s := range b.systems {
			t, err := s.processorTime()
			if err != nil {
				return err
			}
			b.results.Idle[s.name] += sign * t / span.Seconds()
		}
	}
	for _, name := range []string{diskv, valkey} { // etcd has less data
		f, err := b.system(name).footprint(b.dir)
		if err != nil {
			return err
		}
		b.results.Footprints = append(b.results.Footprints, f)
	}
	return nil
}

func (b *bench) printf(format string, args ...any) { _, _ = fmt.Fprintf(b.say, format, args...) }
