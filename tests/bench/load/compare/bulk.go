package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"diskv/tests/support/process"
)

// The data at scale 1. No value compresses.
var (
	smallValues  = dataset{shape: shape{valueBytes: 200, random: true}, keys: 3_000_000}
	largeValues  = dataset{shape: shape{valueBytes: 4000, random: true}, keys: 250_000}
	valuesOnDisk = dataset{shape: largeValues.shape, keys: largeValues.keys, onDisk: true}
	restartKeys  = dataset{shape: shape{valueBytes: 100, random: true}, keys: 5_000_000}
	manyStrings  = dataset{shape: restartKeys.shape, keys: 10_000_000}
	manyHashes   = dataset{shape: shape{fields: 10, valueBytes: 32, random: true}, keys: 200_000}
)

// side is one way to measure a figure, such as diskv's or that of its reference.
type side struct {
	name    string
	measure func() (float64, error)
	figures []float64 // by round
	paused  bool      // a round had stolen time
}

// inTurn measures some sides in each round. Every other round reverses their order, so that no side always follows another.
func (b *bench) inTurn(ctx context.Context, sides ...*side) error {
	sides = slices.Clone(sides)
	for round := range b.settings.Rounds {
		for _, s := range sides {
			if err := b.settle(ctx); err != nil {
				return err
			}
			watch := watchSteal()
			x, err := s.measure()
			s.paused = s.paused || !watch.unpaused()
			if err != nil {
				return fmt.Errorf("round %d, %s: %w", round+1, s.name, err)
			}
			s.figures = append(s.figures, x)
			b.printf("round %d  %-28s %8.2f\n", round+1, s.name, x)
		}
		slices.Reverse(sides)
	}
	return nil
}

// beside returns the row that compares a side with its reference.
func (s *side) beside(reference *side, a amount) *bulkResults {
	r := &bulkResults{amount: a, Unpaused: !s.paused && !reference.paused}
	for round, x := range s.figures {
		r.Rounds = append(r.Rounds, pair{x, reference.figures[round]})
	}
	return r
}

// compareTwo measures diskv and its reference in turn.
func (b *bench) compareTwo(ctx context.Context, a amount, ours, reference func() (float64, error)) (*bulkResults, error) {
	first, second := &side{name: diskv, measure: ours}, &side{name: "reference", measure: reference}
	if err := b.inTurn(ctx, first, second); err != nil {
		return nil, err
	}
	return first.beside(second, a), nil
}

// wipe kills a process, and removes its data.
func (b *bench) wipe(p *server) error {
	p.Kill()
	return os.RemoveAll(filepath.Join(b.dir, p.name))
}

// launchAlone starts a system of one process with a directory of its own.
func (b *bench) launchAlone(ctx context.Context, name, dir string, line func(dir, addr string) []string) (*system, error) {
	a, err := process.FreePorts(1)
	if err != nil {
		return nil, err
	}
	s := &system{name: name, addrs: a}
	s.add(dir, accepts(a[0]), func(dir string) []string { return line(dir, a[0]) })
	return s, b.launch(ctx, s)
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

func (d dataset) amount(s settings) amount {
	keys, v := s.scaled(d.keys), d.shape.valueBytes
	a := amount{Keys: keys, Bytes: keys * v * max(d.shape.fields, 1)}
	a.Data = fmt.Sprintf("%s values of %s bytes", count(float64(keys)), count(float64(v)))
	if d.shape.fields > 0 {
		a.Data = fmt.Sprintf("%s hashes of %d fields", count(float64(keys)), d.shape.fields)
	}
	return a
}

func (d dataset) fill(b *bench, addr string) error {
	return d.shape.write(addr, b.settings.scaled(d.keys), func(i int) int { return i })
}

// check returns an error unless a server has at least the keys of the dataset.
func (d dataset) check(b *bench, addr string) error {
	size, err := ask(addr, "DBSIZE")
	if want := int64(b.settings.scaled(d.keys)); err == nil && size.Int < want {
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
	ms, err := latenciesDuring(addr, 200, event, func(c *process.Conn, i int) error {
		_, err := c.Do("SET", "steady:"+strconv.Itoa(i), value)
		return err
	})
	if err != nil {
		return 0, err
	}
	return ms[len(ms)*99/100], nil
}

// usualP99 is [p99During] without an event.
func (b *bench) usualP99(ctx context.Context, addr string) (float64, error) {
	return p99During(addr, func() error { return b.pause(ctx) })
}
