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
	"syscall"

	"diskv/tests/bench/load/loop"
	"diskv/tests/process"
)

// bench is a run in progress.
type bench struct {
	root     string // temporary directory of the run
	origin   origin
	settings settings
	say      io.Writer
	diskvd   string // path of the program; empty: not built yet
	baseline string // directory with the programs of the previous release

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

// prepare begins a part: it builds the programs into a new directory, and reads the peer's version.
func (b *bench) prepare(ctx context.Context, peer string) (o origin, err error) {
	b.printf("building the programs for diskv beside %s\n", peer)
	if b.dir, err = os.MkdirTemp(b.root, ""); err != nil {
		return o, err
	}
	if b.diskvd == "" {
		b.diskvd, err = process.Binary()
		if err != nil {
			return o, err
		}
	}
	if err := os.Symlink(b.diskvd, filepath.Join(b.dir, "diskvd")); err != nil {
		return o, err
	}
	program, before := "valkey-server", "v="
	if peer == kvrocks {
		program, before = "kvrocks", "version"
	}
	if peer == etcd {
		program, before = "./etcd", "etcd Version:"
		for name, pkg := range map[string]string{"etcd": "go.etcd.io/etcd/server/v3", "load": "diskv/tests/bench/load"} {
			if _, err := output(ctx, "", "go", "build", "-o", filepath.Join(b.dir, name), pkg); err != nil {
				return o, err
			}
		}
	}
	text, err := output(ctx, b.dir, program, "--version")
	if err != nil && peer != etcd {
		err = fmt.Errorf("%w (conda-forge has %s)", err, program)
	}
	_, after, _ := strings.Cut(text, before)
	o = b.origin
	o.Peer = peer + " " + append(strings.Fields(after), "unknown")[0]
	return o, err
}

// start starts the systems of a part, and returns their command lines. The caller calls stop, also after an error.
func (b *bench) start(ctx context.Context, systems ...*system) (lines []command, _ error) {
	b.systems = systems
	for _, s := range systems {
		if err := s.start(ctx, b.dir); err != nil {
			return nil, err
		}
		for _, p := range s.servers {
			lines = append(lines, command{p.name, commandLine(p.line)})
		}
	}
	return lines, nil
}

func (b *bench) stop() {
	for _, s := range b.systems {
		s.kill()
	}
}

// compare puts diskv and a peer under the loads of that peer. If profiles is not empty, diskvd's
// profiles go to that directory. compare may return complete results together with an error.
func (b *bench) compare(ctx context.Context, peer, profiles string) (_ *results, err error) {
	b.results = &results{Settings: b.settings}
	if b.results.origin, err = b.prepare(ctx, peer); err != nil {
		return nil, err
	}
	systems, err := newSystems(peer, profiles != "")
	if err != nil {
		return nil, err
	}
	defer b.stop()
	if b.results.Servers, err = b.start(ctx, systems...); err != nil {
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
	if peer == valkey {
		if err := b.rest(ctx); err != nil {
			return nil, err
		}
	}
	if profiles != "" {
		err = b.profiles(ctx, profiles, loadsOf(peer))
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

// settle lets the systems finish the work of the previous load.
func (b *bench) settle(ctx context.Context) error {
	syscall.Sync() // no system pays for the writes of another
	process.Sleep(ctx, b.settings.Duration/10)
	return ctx.Err()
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
	leaderBefore, err := s.leaderTime()
	if err != nil {
		return err
	}
	r, err := b.run(ctx, w, s)
	if err != nil {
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
	b.printf("round %d  %-24s %-15s %9.0f/s  p50 %7.0f  p99 %7.0f  processor %7.1f us  failed %d\n",
		round+1, w.title, name, r.Throughput, r.Latency.P50, r.Latency.P99, cost(m), r.Failed())
	return err
}

// rest measures the systems without a load. It first gives them time to return memory.
func (b *bench) rest(ctx context.Context) error {
	span := 2 * b.settings.Duration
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
	for _, name := range []string{diskv, valkey} { // the other Valkey has less data
		f, err := b.system(name).footprint(b.dir)
		if err != nil {
			return err
		}
		b.results.Footprints = append(b.results.Footprints, f)
	}
	return nil
}

func (b *bench) printf(format string, args ...any) { _, _ = fmt.Fprintf(b.say, format, args...) }
