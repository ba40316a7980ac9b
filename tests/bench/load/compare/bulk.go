package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"diskv/tests/process"
)

// bulkPart is one row of the table of recovery, moves and imports. Each has its own systems and data,
// so that it can run alone.
type bulkPart struct {
	name             string // for --parts
	title, reference string
	unit             string // of both figures
	// prepare starts the systems and loads their data. The function that it returns measures one round.
	prepare func(context.Context, *bench) (trial, error)
}

// trial measures diskv and its reference once.
type trial func(round int) (pair, error)

type pair struct {
	Diskv     float64 `json:"diskv"`
	Reference float64 `json:"reference"`
}

// The data at scale 1. No value compresses.
var (
	smallValues  = dataset{shape: shape{valueBytes: 200, random: true}, keys: 3_000_000}
	largeValues  = dataset{shape: shape{valueBytes: 4000, random: true}, keys: 250_000}
	valuesOnDisk = dataset{shape: largeValues.shape, keys: largeValues.keys, onDisk: true}
	restartKeys  = dataset{shape: shape{valueBytes: 100, random: true}, keys: 5_000_000}
	manyStrings  = dataset{shape: restartKeys.shape, keys: 10_000_000}
	manyHashes   = dataset{shape: shape{fields: 10, valueBytes: 32, random: true}, keys: 200_000}
)

var bulkParts = []bulkPart{
	{"rejoin-small", "lost disk, three million values of 200 bytes", "Valkey's full copy", "s", smallValues.rejoinBesideValkey},
	{"rejoin-large", "lost disk, 950 MiB in values of 4,000 bytes", "Valkey's full copy", "s", largeValues.rejoinBesideValkey},
	{"rejoin-cold", "the same with values on disk", "Valkey's full copy", "s", valuesOnDisk.rejoinBesideValkey},
	{"rejoin-copy", "lost disk with values on disk", "a plain copy of the files", "s", valuesOnDisk.rejoinBesideCopy},
	{"rejoin-distant", "the same with 20 ms between members", "no delay", "s", valuesOnDisk.rejoinAtDistance},
	{"rejoin-loaded", "lost disk of 950 MiB under the highest write load", "an idle group", "s", largeValues.rejoinUnderLoad},
	{"rejoin-latency", "p99 of `SET` at 200/s during that recovery", "the usual p99", "ms", largeValues.latencyOfRejoin},
	{"restart-saved", "restart with five million keys in a snapshot", "Valkey", "s", restartKeys.restartSaved},
	{"restart", "the same after `kill -9` at the end of loading them", "Valkey", "s", restartKeys.restart},
	{"move", "move of 1 GiB in shards of 128 KiB", "the previous release", "MiB/s", smallShards.besideBaseline},
	{"move-large", "move of four shards of 64 MiB", "the previous release", "MiB/s", largeShards.besideBaseline},
	{"move-latency", "p99 of `SET` at 200/s during a move of shards of 8 KiB", "the usual p99", "ms", tinyShards.latencyOfMove},
	{"move-latency-large", "the same with shards of 4 MiB", "the usual p99", "ms", mediumShards.latencyOfMove},
	{"import-hashes", "import of 200,000 hashes of 10 fields", "Valkey's load", "s", manyHashes.importBesideValkey},
	{"import-strings", "import of ten million strings of 100 bytes", "Valkey's load", "s", manyStrings.importBesideValkey},
	{"scripts", "`EVALSHA` of a script that only reads", "`EVALSHA_RO`", "µs", readingScripts},
}

// bulkResults has the rounds of one [bulkPart].
type bulkResults struct {
	origin
	Scale  float64 `json:"scale"`
	Rounds []pair  `json:"rounds"`
}

// compareBulk measures a part, and stores its results if all rounds succeed.
func (b *bench) compareBulk(ctx context.Context, p bulkPart, n *numbers) (err error) {
	r := &bulkResults{Scale: b.settings.Scale}
	r.origin, err = b.prepare(ctx, valkey)
	if err != nil {
		return err
	}
	b.systems = nil
	defer func() {
		b.stop()
		err = errors.Join(err, os.RemoveAll(b.dir)) // the next part needs the disk and its cache
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	measure, err := p.prepare(ctx, b)
	if err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	for round := range b.settings.Rounds {
		m, err := measure(round)
		if err != nil {
			return fmt.Errorf("%s, round %d: %w", p.name, round+1, err)
		}
		r.Rounds = append(r.Rounds, m)
		b.printf("round %d  %-15s %8.2f %s, and %8.2f for %s: %.2f×\n", round+1, p.name, m.Diskv, p.unit, m.Reference, p.reference, m.Diskv/m.Reference)
	}
	if n.Bulk == nil {
		n.Bulk = make(map[string]*bulkResults)
	}
	n.Bulk[p.name] = r
	return nil
}

// inTurn returns a trial that measures each side first equally often.
func inTurn(ours, reference func() (float64, error)) trial {
	return func(round int) (m pair, err error) {
		sides, figures := []func() (float64, error){ours, reference}, []*float64{&m.Diskv, &m.Reference}
		for _, side := range rotated([]int{0, 1}, round) {
			syscall.Sync() // no side pays for the writes of the other
			*figures[side], err = sides[side]()
			if err != nil {
				return m, err
			}
		}
		return m, nil
	}
}

// launch starts a system that ends with the part.
func (b *bench) launch(ctx context.Context, s *system) error {
	if !slices.Contains(b.systems, s) {
		b.systems = append(b.systems, s)
	}
	return s.start(ctx, b.dir)
}

// wipe kills a process, and removes its data.
func (b *bench) wipe(p *server) error {
	p.Kill()
	return os.RemoveAll(filepath.Join(b.dir, p.name))
}

// alone returns a system of one process with a directory of its own. It starts nothing.
func alone(name, dir string, line func(dir, addr string) []string) (*system, error) {
	a, err := process.FreePorts(1)
	if err != nil {
		return nil, err
	}
	s := &system{name: name, addrs: a}
	s.add(dir, accepts(a[0]), func(dir string) []string { return line(dir, a[0]) })
	return s, nil
}

func diskvLine(dir, addr string) []string {
	return []string{"./diskvd", "--dir", dir, "--listen", addr}
}

func durableValkeyLine(dir, addr string) []string {
	return slices.Concat(valkeyLine(dir, addr), appendOnly("always"))
}

// diskvctl returns the path of the program that belongs to the measured diskvd.
func (b *bench) diskvctl() string { return filepath.Join(filepath.Dir(b.diskvd), "diskvctl") }

// longestEvent bounds each measured event.
const longestEvent = 10 * time.Minute

// secondsUntil returns the time from a moment until a check succeeds, within about a hundredth.
func secondsUntil(ctx context.Context, begun time.Time, check func() error) (float64, error) {
	for {
		err := check()
		took := time.Since(begun)
		if err == nil || errors.Is(err, process.ErrEnded) || took > longestEvent {
			return took.Seconds(), err
		}
		if !process.Sleep(ctx, max(took/100, 5*time.Millisecond)) {
			return 0, ctx.Err()
		}
	}
}

// dataset is the data of a part.
type dataset struct {
	shape  shape
	keys   int
	onDisk bool // a group keeps the values on disk
}

func (d dataset) scaledKeys(s settings) int { return max(int(float64(d.keys)*s.Scale), 1) }

func (d dataset) fill(b *bench, addr string) error {
	return d.shape.write(addr, d.scaledKeys(b.settings), func(i int) int { return i })
}

// check returns an error unless a server has at least the keys of the dataset.
func (d dataset) check(b *bench, addr string) error {
	size, err := ask(addr, "DBSIZE")
	if want := int64(d.scaledKeys(b.settings)); err == nil && size.Int < want {
		err = fmt.Errorf("%s has %d of %d keys", addr, size.Int, want)
	}
	return err
}

// save makes servers write a snapshot now, so that none is due during a measurement.
func save(addrs ...string) error {
	for _, addr := range addrs {
		c, err := process.Dial(addr)
		if err != nil {
			return err
		}
		c.Timeout = longestEvent
		_, err = c.Do("SAVE")
		c.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// p99During returns the p99 in ms of 200 writes a second at a member, while an event lasts.
func p99During(addr string, event func() error) (float64, error) {
	const interval = time.Second / 200
	var senders []func(int) error
	for range latencyConnections {
		c, err := process.Dial(addr)
		if err != nil {
			return 0, err
		}
		defer c.Close()
		senders = append(senders, func(i int) error {
			_, err := c.Do("SET", "steady:"+strconv.Itoa(i), value)
			return err
		})
	}
	outcome := make(chan error, 1)
	go func() { outcome <- event() }()
	ms, err := atRateUntil(func() bool { return len(outcome) > 0 }, int(longestEvent/interval), interval, sleepExactly, senders)
	return ms[len(ms)*99/100], errors.Join(err, <-outcome)
}

// usualP99 is [p99During] without an event.
func (b *bench) usualP99(ctx context.Context, addr string) (float64, error) {
	return p99During(addr, func() error {
		process.Sleep(ctx, b.settings.Duration)
		return ctx.Err()
	})
}

// bulkRow is a row of the page.
type bulkRow struct{ Title, Diskv, Reference, Theirs, Ratio string }

func (n *numbers) bulkRows() (rows []bulkRow) {
	for _, p := range bulkParts {
		r := n.Bulk[p.name]
		if r == nil {
			continue
		}
		var ours, theirs, ratios []float64
		for _, m := range r.Rounds {
			ours = append(ours, m.Diskv)
			theirs = append(theirs, m.Reference)
			ratios = append(ratios, m.Diskv/m.Reference)
		}
		title := p.title
		if r.Scale != 1 {
			title += fmt.Sprintf(" (`--scale %v`)", r.Scale)
		}
		median := func(xs []float64) string { return rounded(spreadOf(xs).Median) + " " + p.unit }
		rows = append(rows, bulkRow{title, median(ours), p.reference, median(theirs), spreadOf(ratios).timesWithRange()})
	}
	return rows
}

// bulkStamps returns the dates and versions of those rows.
func (n *numbers) bulkStamps() string {
	var stamps []string
	for _, r := range n.Bulk {
		stamps = append(stamps, r.Stamp())
	}
	slices.Sort(stamps)
	return strings.Join(slices.Compact(stamps), "; ")
}
