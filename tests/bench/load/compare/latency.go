package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"diskv/tests/process"
)

// Clients that wait for each reply slow down with the server, and so hide its stalls. Here requests are due at a fixed
// rate, and the latency of each counts from the moment when it was due, even if all connections were busy then.

const latencyConnections = 64

// steadyLoad is one command at a fixed rate.
type steadyLoad struct {
	Command string `json:"command"`
	Rate    int    `json:"requests_per_second"`
}

// steadyLoads has the writes first, because they create the keys of the reads.
var steadyLoads = []steadyLoad{{"SET", 1000}, {"SET", 10_000}, {"GET", 1000}, {"GET", 10_000}}

// latencyResults are the results of the part "latency".
type latencyResults struct {
	origin
	Settings settings    `json:"settings"`
	Servers  []command   `json:"servers"`
	Measured []latencies `json:"measured"`
}

// latencies has the percentiles of one system under one load in one round, in milliseconds.
type latencies struct {
	steadyLoad
	Round  int     `json:"round"`
	System string  `json:"system"`
	P50    float64 `json:"p50_ms"`
	P99    float64 `json:"p99_ms"`
}

// compareLatencies measures every steady load on diskv and on Valkey in every round.
func (b *bench) compareLatencies(ctx context.Context) (_ *latencyResults, err error) {
	r := &latencyResults{Settings: b.settings}
	r.origin, err = b.prepare(ctx, valkey)
	if err != nil {
		return nil, err
	}
	systems, err := newSystems(valkey, false)
	if err != nil {
		return nil, err
	}
	systems = slices.DeleteFunc(systems, func(s *system) bool { return s.name == everysec })
	defer b.stop()
	r.Servers, err = b.start(ctx, systems...)
	if err != nil {
		return nil, err
	}
	for round := range b.settings.Rounds {
		for _, load := range steadyLoads {
			for _, s := range rotated(systems, round) {
				ms, err := b.measureSteady(ctx, s, load)
				if err != nil {
					return nil, fmt.Errorf("latency, round %d: %v on %s: %w", round+1, load, s.name, err)
				}
				l := latencies{load, round, s.name, ms[len(ms)/2], ms[len(ms)*99/100]}
				r.Measured = append(r.Measured, l)
				b.printf("round %d  %s at %6d/s  %-7s p50 %6.2f ms  p99 %6.2f ms\n", round+1, load.Command, load.Rate, s.name, l.P50, l.P99)
			}
		}
	}
	return r, nil
}

// measureSteady puts the leader of a system under a load, and returns the result of [atRate].
func (b *bench) measureSteady(ctx context.Context, s *system, load steadyLoad) ([]float64, error) {
	if err := b.settle(ctx); err != nil {
		return nil, err
	}
	addr, err := s.target(false)
	if err != nil {
		return nil, err
	}
	var senders []func(int) error
	for range latencyConnections {
		c, err := process.Dial(addr)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		senders = append(senders, func(i int) error {
			args := []string{load.Command, "key:" + strconv.Itoa(i)}
			if load.Command == "SET" {
				args = append(args, value)
			}
			_, err := c.Do(args...)
			return err
		})
	}
	interval := time.Second / time.Duration(load.Rate)
	return atRate(max(1, int(b.settings.Duration/interval)), interval, sleepExactly, senders)
}

// atRate makes n requests, one in each interval, through whichever sender is free. It returns their latencies in
// milliseconds, in ascending order.
func atRate(n int, interval time.Duration, sleep func(time.Duration), senders []func(request int) error) ([]float64, error) {
	return atRateUntil(func() bool { return false }, n, interval, sleep, senders)
}

// atRateUntil is [atRate], but makes no request after the first one for which ended returns true.
func atRateUntil(ended func() bool, n int, interval time.Duration, sleep func(time.Duration), senders []func(request int) error) ([]float64, error) {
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

// latencyRow has the medians of both systems under one load.
type latencyRow struct{ Diskv, Valkey latencies }

func (r *latencyResults) rows() (rows []latencyRow) {
	for _, load := range steadyLoads {
		rows = append(rows, latencyRow{r.medians(load, diskv), r.medians(load, valkey)})
	}
	return rows
}

func (r *latencyResults) medians(load steadyLoad, system string) latencies {
	var middles, tails []float64
	for _, l := range r.Measured {
		if l.steadyLoad == load && l.System == system {
			middles = append(middles, l.P50)
			tails = append(tails, l.P99)
		}
	}
	return latencies{steadyLoad: load, System: system, P50: spreadOf(middles).Median, P99: spreadOf(tails).Median}
}
