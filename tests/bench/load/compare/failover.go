package main

import (
	"context"
	"slices"
	"strings"
	"syscall"

	"diskv/tests/support/process"
)

// compareFailovers measures the longest wait of a client behind the proxy, when the leader is also the proxy's member and fails.
// A planned stop is the reference.
func compareFailovers(ctx context.Context, b *bench) (map[string]*bulkResults, error) {
	systems, err := newSystems(valkey, false)
	if err != nil {
		return nil, err
	}
	group := systems[0]
	if err := b.launch(ctx, group); err != nil {
		return nil, err
	}
	by := func(signal syscall.Signal) *side {
		return &side{name: signal.String(), measure: func() (float64, error) { return b.failoverPause(ctx, group, signal) }}
	}
	stop, crash, hang := by(syscall.SIGTERM), by(syscall.SIGKILL), by(syscall.SIGSTOP)
	if err := b.inTurn(ctx, stop, crash, hang); err != nil {
		return nil, err
	}
	return map[string]*bulkResults{"failover-crash": crash.beside(stop, amount{}), "failover-hang": hang.beside(stop, amount{})}, nil
}

// failoverPause sends a signal to the leader, and returns the longest latency of a write in seconds. Then it restarts that member.
func (b *bench) failoverPause(ctx context.Context, group *system, signal syscall.Signal) (float64, error) {
	addr, err := group.target(false)
	if err != nil {
		return 0, err
	}
	i := slices.Index(group.addrs, addr)
	leader := group.servers[i]
	proxy, err := b.launchProxy(ctx, strings.Join(rotated(group.addrs, i), ","))
	if err != nil {
		return 0, err
	}
	defer proxy.kill()
	fail := func() error {
		if err := b.pause(ctx); err != nil {
			return err
		}
		if err := leader.Signal(signal); err != nil {
			return err
		}
		return b.pause(ctx)
	}
	ms, err := latenciesDuring(proxy.addrs[0], 200, fail, func(c *process.Conn, _ int) error {
		_, err := c.Do("INCR", "counter")
		return err
	})
	if err != nil {
		return 0, err
	}
	leader.Kill()
	if err := leader.spawn(ctx, b.dir); err != nil {
		return 0, err
	}
	return slices.Max(ms) / 1000, process.Await(ctx, group.name, group.check)
}

// pauseRow is a row of the table of failovers, in seconds.
type pauseRow struct {
	Title           string
	Median, Longest float64
}

// pauses returns the measured failovers, and last their common reference.
func (n *numbers) pauses() (table []pauseRow) {
	var reference pauseRow
	for _, row := range bulkRows {
		r := n.Bulk[row.name]
		if r == nil || row.table != failoverTable {
			continue
		}
		var failures, stops []float64
		for _, round := range r.Rounds {
			failures = append(failures, round.Diskv)
			stops = append(stops, round.Reference)
		}
		table = append(table, pauseOf(row.title+n.otherCommit(r.Commit), failures))
		reference = pauseOf(row.reference, stops)
	}
	if table == nil {
		return nil
	}
	return append(table, reference)
}

func pauseOf(title string, rounds []float64) pauseRow {
	s := spreadOf(rounds)
	return pauseRow{title, s.Median, s.High}
}
