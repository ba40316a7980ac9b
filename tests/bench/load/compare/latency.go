package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"diskv/tests/support/process"
)

// Clients that wait for each reply slow down with the server, and so hide its stalls. Here requests are due at a fixed
// rate, and the latency of each counts from the moment when it was due, even if all connections were busy then.

const latencyConnections = 64

// steadyLoad is one command for random keys, at a fixed rate.
type steadyLoad struct {
	Command string `json:"command"`
	Rate    int    `json:"requests_per_second"`
	Saving  bool   `json:"during_snapshots,omitempty"` // the load lasts while each process in turn writes a snapshot
}

var steadyLoads = []steadyLoad{{"SET", 200, false}, {"SET", 1000, false}, {"SET", 5000, false}, {"GET", 1000, false}, {"GET", 10_000, false}, {"SET", 1000, true}, {"GET", 1000, true}}

// steadyData is in both systems, so that a snapshot has something to write.
var steadyData = dataset{shape: smallValues.shape, keys: 2_000_000}

// systems returns the systems that run the load. A read waits for no replica, so Valkey's counts for both comparisons.
func (l steadyLoad) systems() []string {
	if l.Command == "GET" {
		return []string{diskv, valkey}
	}
	return []string{diskv, waitingValkey, valkey}
}

// latencyResults are the results of the part "latency".
type latencyResults struct {
	origin
	Settings settings    `json:"settings"`
	Data     string      `json:"data,omitempty"`
	Servers  []command   `json:"servers"`
	Measured []latencies `json:"measured"`
}

// latencies has the percentiles of one system under one load in one round, in milliseconds.
type latencies struct {
	steadyLoad
	Round    int     `json:"round"`
	System   string  `json:"system"`
	P50      float64 `json:"p50_ms"`
	P99      float64 `json:"p99_ms"`
	Unpaused bool    `json:"unpaused,omitempty"` // the machine had no stolen time
}

// compareLatencies measures every steady load on diskv and on Valkey in every round.
func (b *bench) compareLatencies(ctx context.Context) (_ *latencyResults, err error) {
	r := &latencyResults{origin: b.origin, Settings: b.settings, Data: steadyData.amount(b.settings).Data}
	r.Servers, err = b.startSteady(ctx)
	if err != nil {
		return nil, err
	}
	for round := range b.settings.Rounds {
		for _, load := range steadyLoads {
			for _, name := range rotated(load.systems(), round) {
				if err := b.settle(ctx); err != nil {
					return nil, err
				}
				watch := watchSteal()
				ms, err := b.measureSteady(ctx, name, load)
				if err != nil {
					return nil, fmt.Errorf("round %d: %+v on %s: %w", round+1, load, name, err)
				}
				l := latencies{load, round, name, ms[len(ms)/2], ms[len(ms)*99/100], watch.unpaused()}
				r.Measured = append(r.Measured, l)
				b.printf("round %d  %-33s %-19s p50 %6.2f ms  p99 %6.2f ms  of %d  unpaused %v\n", round+1, load.title(), name, l.P50, l.P99, len(ms), l.Unpaused)
				if name == valkey && !slices.Contains(load.systems(), waitingValkey) {
					l.System = waitingValkey
					r.Measured = append(r.Measured, l)
				}
			}
		}
	}
	return r, nil
}

// startSteady starts and fills diskv and Valkey. The loads add no keys, so one Valkey serves the clients with and without waits.
func (b *bench) startSteady(ctx context.Context) ([]command, error) {
	systems, err := newSystems(valkey, false)
	if err != nil {
		return nil, err
	}
	lines, err := b.start(ctx, systems[:2]...)
	if err != nil {
		return nil, err
	}
	if err := b.keepAwake(ctx); err != nil {
		return nil, err
	}
	for _, s := range b.systems {
		leader, err := s.target(false)
		if err != nil {
			return nil, err
		}
		if err := steadyData.fill(b, leader); err != nil {
			return nil, err
		}
		for _, addr := range s.addrs {
			if err := process.Await(ctx, "the keys", func() error { return steadyData.check(b, addr) }); err != nil {
				return nil, err
			}
		}
	}
	return lines, nil
}

// measureSteady puts the leader of a system under a load, and returns the result of [atRate].
func (b *bench) measureSteady(ctx context.Context, name string, load steadyLoad) ([]float64, error) {
	s := b.system(valkey)
	if name == diskv {
		s = b.system(diskv)
	}
	leader, err := s.target(false)
	if err != nil {
		return nil, err
	}
	event := func() error { return b.pause(ctx) }
	if load.Saving {
		event = func() error { return snapshotsInTurn(ctx, s, leader) }
	}
	keys, noise := b.settings.scaled(steadyData.keys), make([]byte, steadyData.shape.valueBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // it never fails
	return latenciesDuring(leader, load.Rate, event, func(c *process.Conn, _ int) (err error) {
		key := string(keyName(nil, rand.IntN(keys)))
		switch {
		case load.Command == "GET":
			_, err = c.Do("GET", key)
		case name == waitingValkey:
			err = doAndWait(c, "SET", key, string(noise))
		default:
			_, err = c.Do("SET", key, string(noise))
		}
		return err
	})
}

// snapshotsInTurn makes each process write a snapshot, one after the other.
func snapshotsInTurn(ctx context.Context, s *system, leader string) error {
	if _, err := ask(leader, "INCR", "snapshots"); err != nil { // diskv does not write the same state twice
		return err
	}
	for _, addr := range s.addrs {
		if err := takeSnapshot(ctx, addr); err != nil {
			return err
		}
	}
	return nil
}

// pause waits for the duration of one measurement.
func (b *bench) pause(ctx context.Context) error {
	process.Sleep(ctx, b.settings.Duration)
	return ctx.Err()
}

// latenciesDuring sends some requests a second to a server while an event lasts, and returns the result of [atRate].
func latenciesDuring(addr string, perSecond int, event func() error, send func(c *process.Conn, request int) error) ([]float64, error) {
	const mostRequests = 1 << 18 // bounds the memory of atRate
	var senders []func(int) error
	for range latencyConnections {
		c, err := process.Dial(addr)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		senders = append(senders, func(i int) error { return send(c, i) })
	}
	outcome := make(chan error, 1)
	go func() { outcome <- event() }()
	ms, err := atRate(func() bool { return len(outcome) > 0 }, mostRequests, time.Second/time.Duration(perSecond), sleepExactly, senders)
	return ms, errors.Join(err, <-outcome)
}

// atRate makes n requests, one in each interval, through whichever sender is free. It makes none after the first one for
// which ended returns true. It returns their latencies in milliseconds, in ascending order.
func atRate(ended func() bool, n int, interval time.Duration, sleep func(time.Duration), senders []func(request int) error) ([]float64, error) {
	begun := time.Now()
	dueAt := func(i int) time.Time { return begun.Add(time.Duration(i) * interval) }
	due := make(chan int, n)
	ms := make([]float64, n)
	errs := make([]error, len(senders))
	var running sync.WaitGroup
	for s, send := range senders {
		running.Go(func() {
			for i := range due {
				errs[s] = send(i)
				if errs[s] != nil {
					return
				}
				ms[i] = 1000 * time.Since(dueAt(i)).Seconds()
			}
		})
	}
	for i := range n {
		for time.Now().Before(dueAt(i)) {
			sleep(time.Until(dueAt(i)))
		}
		due <- i
		if ended() {
			n = i + 1
			break
		}
	}
	close(due)
	running.Wait()
	ms = ms[:n]
	slices.Sort(ms)
	return ms, errors.Join(errs...)
}

// sleepExactly sleeps in the kernel, because Go's timers round up to a millisecond in an idle process. A signal ends it early.
func sleepExactly(d time.Duration) {
	_ = syscall.Nanosleep(new(syscall.NsecToTimespec(int64(d))), nil)
}

func (l steadyLoad) title() string {
	title := fmt.Sprintf("`%s`, %s/s", l.Command, count(float64(l.Rate)))
	if l.Saving {
		title += ", during snapshots"
	}
	return title
}

// latencyRow has the medians of each system under one load.
type latencyRow struct {
	Load    string
	Systems []latencies
}

// systems returns the measured systems, in the order of the columns.
func (r *latencyResults) systems() []string {
	return slices.DeleteFunc([]string{diskv, waitingValkey, valkey}, func(name string) bool {
		return !slices.ContainsFunc(r.Measured, func(l latencies) bool { return l.System == name })
	})
}

func (r *latencyResults) rows() (rows []latencyRow) {
	for _, l := range r.Measured {
		if l.Round > 0 || l.System != diskv {
			continue
		}
		row := latencyRow{Load: l.title()}
		for _, name := range r.systems() {
			row.Systems = append(row.Systems, r.medians(l.steadyLoad, name))
		}
		rows = append(rows, row)
	}
	return rows
}

// hasTails reports whether the machine could measure the p99 of some load.
func (r *latencyResults) hasTails() bool {
	return slices.ContainsFunc(r.Measured, func(l latencies) bool { return r.medians(l.steadyLoad, l.System).Unpaused })
}

// headline returns the highest rate of SET, up to 1,000 a second, at which no system has met pauses. Otherwise it returns the lowest.
func (r *latencyResults) headline() (best steadyLoad) {
	for _, l := range r.Measured {
		if l.Command != "SET" || l.Saving || l.Rate > 1000 {
			continue
		}
		paused := slices.ContainsFunc(r.systems(), func(name string) bool { return !r.medians(l.steadyLoad, name).Unpaused })
		if best.Rate == 0 || !paused && l.Rate > best.Rate {
			best = l.steadyLoad
		}
	}
	return best
}

// medians returns the medians of a system under a load. The p99 is that of the rounds without pauses, and counts only if those are the majority.
func (r *latencyResults) medians(load steadyLoad, system string) latencies {
	var middles, tails []float64
	for _, l := range r.Measured {
		if l.steadyLoad == load && l.System == system {
			middles = append(middles, l.P50)
			if l.Unpaused {
				tails = append(tails, l.P99)
			}
		}
	}
	return latencies{steadyLoad: load, System: system, P50: spreadOf(middles).Median, P99: spreadOf(tails).Median, Unpaused: 2*len(tails) > len(middles)}
}
