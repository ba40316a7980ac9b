package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/health"
	"diskv/paxos"
	"diskv/shard"
)

const (
	pollInterval = 100 * time.Millisecond
	// reminderInterval is the longest time without a progress line.
	reminderInterval = 20 * time.Second
)

// poll calls pending until it returns "" or ctx ends. It prints the other results as progress
// lines on standard error, and returns the last one.
func (a *app) poll(ctx context.Context, prefix string, pending func() string) (last string, done bool) {
	return a.pollAfter(ctx, 0, prefix, pending)
}

// pollAfter is poll without progress lines during an initial silence.
func (a *app) pollAfter(ctx context.Context, silence time.Duration, prefix string, pending func() string) (last string, done bool) {
	begun := time.Now()
	var printed time.Time
	for {
		state := pending()
		if state == "" {
			return last, true
		}
		due := state != last || time.Since(printed) >= reminderInterval
		if ctx.Err() == nil && due && time.Since(begun) >= silence {
			_, _ = fmt.Fprintf(cli.TextOnly(a.Err), "%s: %s\n", prefix, state)
			last, printed = state, time.Now()
		}
		select {
		case <-ctx.Done():
			return cmp.Or(last, state), false
		case <-time.After(pollInterval):
		}
	}
}

// awaitSettled waits until every group holds the shards that config num gives it, and until a
// leaving group is drained.
func (a *app) awaitSettled(ctx context.Context, num uint64, leaving shard.GroupID) error {
	state, done := a.poll(ctx, fmt.Sprint("config ", num), func() string { return a.unsettled(ctx, num, leaving) })
	if done {
		return nil
	}
	return cli.ExitError{Status: exitUnsettled, Err: fmt.Errorf("config %d was created, but the migration has not finished: %s", num, state)}
}

// unsettled describes the unfinished migrations of config num, or returns "".
func (a *app) unsettled(ctx context.Context, num uint64, leaving shard.GroupID) string {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	groups, err := a.masters.Groups(ctx)
	if err != nil {
		return err.Error()
	}
	var waits []string
	settled := 0
	for _, g := range groups {
		members := a.probe(ctx, g.Servers)
		if lack := lackOfSpace(members); lack != "" {
			return lack
		}
		switch s := progressOf(g, members); {
		case s.Leaving && s.ID != leaving:
			continue
		case s.Settled < num && s.config >= num:
			waits = append(waits, fmt.Sprintf("group %d awaits %s", s.ID, cli.Count(int(s.awaited), "shard")))
		case s.Settled < num && s.config > 0:
			waits = append(waits, fmt.Sprintf("group %d is at config %d", s.ID, s.config))
		case s.Settled < num:
			waits = append(waits, fmt.Sprintf("group %d has not confirmed the config", s.ID))
		case s.Leaving && !s.Drained:
			waits = append(waits, fmt.Sprintf("group %d is not drained", s.ID))
		case s.Leaving: // the shardmasters forget it when no other group needs its record
			waits = append(waits, fmt.Sprintf("group %d is drained, but others may still keep shards for it", s.ID))
		default:
			settled++
		}
	}
	if len(waits) == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %s settled; %s", settled, cli.Count(settled+len(waits), "group"), strings.Join(waits, ", "))
}

// lackOfSpace describes the moves of a group that wait for memory or disk space, or returns "".
func lackOfSpace(members []member) string {
	for _, m := range members {
		shards := health.ReadInfo(m.info).Shards
		if text, command := shards.Starving(); text != "" {
			remedy := "raise its limit"
			if shards.StarvedOfDisk {
				remedy = "free some"
			}
			return text + ": " + remedy + ", or run diskvctl " + command
		}
		var stuck []string
		for _, misfit := range shards.Misfits {
			stuck = append(stuck, misfit.String())
		}
		if len(stuck) > 0 {
			return strings.Join(stuck, "; ")
		}
	}
	return ""
}

// stuckMove describes an obstacle that keeps config num from settling without an operator, or returns "".
func (a *app) stuckMove(ctx context.Context, num uint64) string {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	groups, _ := a.masters.Groups(ctx) // the change itself reports a failure of the shardmasters
	for _, g := range groups {
		if g.Forfeited || g.Leaving && g.Drained {
			continue
		}
		members := a.probe(ctx, g.Servers)
		if lack := lackOfSpace(members); lack != "" {
			return lack
		}
		s := progressOf(g, members)
		unfinished := s.Settled < num || !s.Drained
		if unfinished && ctx.Err() == nil && readyCount(members) < paxos.Quorum(len(members)) {
			return fmt.Sprintf("group %d has not finished config %d, and has no quorum", g.ID, num)
		}
	}
	return ""
}

// groupProgress is the progress of a group through the configs.
type groupProgress struct {
	client.GroupState
	config  uint64 // the adopted config; 0: unknown
	awaited uint64 // number of shards that have yet to arrive
}

// progressOf updates the shardmasters' record of a group from the INFO of its members. Members
// report only chosen entries, so the most advanced answer is right.
func progressOf(g client.GroupState, members []member) groupProgress {
	p := groupProgress{GroupState: g}
	for _, m := range members {
		settled, config := m.number("config_settled"), m.number("config")
		if m.number("group") == uint64(g.ID) && (settled > p.Settled || settled == p.Settled && config > p.config) {
			p.Settled, p.config = settled, config
			p.Drained, p.awaited = m.number("migrations_outgoing") == 0, m.number("shards_awaited")
		}
	}
	return p
}
