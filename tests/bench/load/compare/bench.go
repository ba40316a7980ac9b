package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"diskv/tests/bench/load/loop"
	"diskv/tests/support/process"
)

// bench is a run in progress.
type bench struct {
	root     string // temporary directory of the run
	origin   origin // its peer is that of the present part
	settings settings
	say      io.Writer
	diskvd   string // path of the program; empty: not built yet
	baseline string // directory with the programs of the previous release

	profileDir string // for CPU profiles of diskvd; empty: none

	// Of the present part:
	dir     string // directory for the programs and the data of the systems
	systems []*system
	results *results // of a comparison under load
}

// newBench creates a temporary directory below parent. The caller removes it.
func newBench(ctx context.Context, s settings, parent string, say io.Writer) (_ *bench, err error) {
	if parent, err = filepath.Abs(parent); err != nil {
		return nil, err
	}
	b := &bench{settings: s, say: say}
	if b.origin, err = thisOrigin(ctx, parent); err != nil {
		return nil, err
	}
	b.root, err = os.MkdirTemp(parent, "bench-compare-")
	return b, err
}

// prepare puts the programs of a part into its directory, and reads the peer's version.
func (b *bench) prepare(ctx context.Context, peer string) (err error) {
	if b.diskvd == "" {
		b.diskvd, err = process.Binary()
		if err != nil {
			return err
		}
	}
	if err := os.Symlink(b.diskvd, filepath.Join(b.dir, "diskvd")); err != nil {
		return err
	}
	program, before := "valkey-server", "v="
	if peer == kvrocks {
		program, before = "kvrocks", "version"
	}
	if peer == etcd {
		program, before = "./etcd", "etcd Version:"
		for name, pkg := range map[string]string{"etcd": "go.etcd.io/etcd/server/v3", "load": "diskv/tests/bench/load"} {
			if _, err := output(ctx, "", "go", "build", "-o", filepath.Join(b.dir, name), pkg); err != nil {
				return err
			}
		}
	}
	text, err := output(ctx, b.dir, program, "--version")
	if err != nil && peer != etcd {
		err = fmt.Errorf("%w (conda-forge has %s)", err, program)
	}
	_, after, _ := strings.Cut(text, before)
	b.origin.Peer = peer + " " + append(strings.Fields(after), "unknown")[0]
	return err
}

// start starts systems that end with the part, and returns their command lines.
func (b *bench) start(ctx context.Context, systems ...*system) (lines []command, _ error) {
	for _, s := range systems {
		if err := b.launch(ctx, s); err != nil {
			return nil, err
		}
		for _, p := range s.servers {
			lines = append(lines, command{p.name, commandLine(p.line)})
		}
	}
	return lines, nil
}

// launch starts a system that ends with the part.
func (b *bench) launch(ctx context.Context, s *system) error {
	if !slices.Contains(b.systems, s) {
		b.systems = append(b.systems, s)
	}
	return s.start(ctx, b.dir)
}

// stop kills the systems.
func (b *bench) stop() {
	for _, s := range b.systems {
		s.kill()
	}
	b.systems = nil
}

// compare puts diskv and a peer under the loads of that peer. It may return complete results together with an error of the profiles.
func (b *bench) compare(ctx context.Context, peer string) (*results, error) {
	b.results = &results{origin: b.origin, Settings: b.settings}
	systems, err := newSystems(peer, b.profileDir != "")
	if err != nil {
		return nil, err
	}
	if b.results.Servers, err = b.start(ctx, systems...); err != nil {
		return nil, err
	}
	if err := b.keepAwake(ctx); err != nil {
		return nil, err
	}
	if peer == etcd { // the loads beside Valkey write their own keys
		if err := b.fill(ctx); err != nil {
			return nil, err
		}
	}
	for round := range b.settings.Rounds {
		if err := b.round(ctx, round, loadsOf(peer)); err != nil {
			return nil, fmt.Errorf("round %d: %w", round+1, err)
		}
	}
	if b.profileDir != "" {
		err = b.profiles(ctx, b.profileDir, loadsOf(peer))
	}
	return b.results, err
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

// fill sets every key of the load program in each system.
func (b *bench) fill(ctx context.Context) error {
	for _, s := range b.systems {
		r, err := b.load(ctx, s, "--fill", "--clients", "256")
		if err != nil {
			return err
		}
		b.printf("%-6s has %d keys\n", s.name, r.Requests)
	}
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
	set := b.settings
	return slices.Concat([]string{"./load"}, s.loadArgs, args, []string{
		"--keys", strconv.Itoa(set.Keys), "--value-bytes", strconv.Itoa(set.ValueBytes), "--json",
	})
}

// rotated rotates the order of the systems, so that each of them is first equally often.
func rotated[T any](names []T, turn int) []T {
	n := turn % len(names)
	return slices.Concat(names[n:], names[:n])
}

// round runs every load on every system.
func (b *bench) round(ctx context.Context, round int, loads []workload) error {
	if err := b.settle(ctx); err != nil {
		return err
	}
	s, err := probe(b.dir)
	if err != nil {
		return err
	}
	b.results.Syncs = append(b.results.Syncs, s)
	for i, w := range loads {
		for _, name := range rotated(w.systems(), round+i) {
			if err := b.measure(ctx, round, w, name); err != nil {
				return fmt.Errorf("%s on %s: %w", w.title, name, err)
			}
		}
	}
	return nil
}

func (b *bench) system(name string) *system {
	return b.systems[slices.IndexFunc(b.systems, func(s *system) bool { return s.name == name })]
}

// run puts a system under a load.
func (b *bench) run(ctx context.Context, w workload, s *system) (loop.Report, error) {
	if w.command == nil {
		return b.load(ctx, s, w.args(b.settings)...)
	}
	addr, err := s.target(w.follower && s.name == diskv)
	if err != nil {
		return loop.Report{}, err
	}
	return b.benchmark(ctx, w.on(s.name), addr)
}

// measure runs a load on one system while the others are idle. Its CPU time includes the background work that follows.
func (b *bench) measure(ctx context.Context, round int, w workload, name string) error {
	s := b.system(name)
	before, err := s.processorTime()
	if err != nil {
		return err
	}
	leaderBefore, err := s.leaderTime()
	if err != nil {
		return err
	}
	r, err := b.run(ctx, w, s)
	if err != nil {
		return err
	}
	if err := b.settle(ctx); err != nil {
		return err
	}
	leaderAfter, err := s.leaderTime()
	if err != nil {
		return err
	}
	after, err := s.processorTime()
	m := measured{Round: round, Workload: w.title, System: name, Report: r, Processor: after - before, Leader: leaderAfter - leaderBefore, Lasted: r.Seconds}
	if w.command == nil {
		m.Lasted += b.settings.Warmup.Seconds()
	}
	b.results.Measured = append(b.results.Measured, m)
	b.printf("round %d  %-24s %-19s %9.0f/s  CPU %7.1f us  failed %d\n", round+1, w.title, name, r.Throughput, cost(m), r.Failed())
	if name == valkey && w.onlyReads() { // a read waits for no replica, so it counts for both comparisons
		m.System = waitingValkey
		b.results.Measured = append(b.results.Measured, m)
	}
	return err
}

func (b *bench) printf(format string, args ...any) { _, _ = fmt.Fprintf(b.say, format, args...) }
