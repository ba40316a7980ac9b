package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"diskv/tests/support/process"
)

// The other parts measure rates over loopback, which hides what an application waits for when the
// members stand in three zones. Here a proxy in front of each member delays its links, and one client
// connects past the proxy, as it would in the member's zone. A Valkey primary is in the zone of
// one client in three, so it is measured both past a proxy and through it.

const (
	zoneDelay  = 400 * time.Microsecond // in each direction; the proxy's own work makes it about 1 ms in all
	pageReads  = 50
	writePause = 2 * time.Millisecond // between the writes of the other key

	// These apply to each place in each round.
	zoneWarmup = 200 * time.Millisecond // a member needs readers before it asks for a lease
	zonePages  = 20
	zoneWrites = 100
)

// place is a position of the client.
type place struct {
	title      string
	system     string
	away       bool   // from the zone of the leader or primary
	localReads string // diskv's setting
}

var (
	atLeader   = place{"diskv, at the leader", diskv, false, "yes"}
	atFollower = place{"diskv, at a follower", diskv, true, "yes"}
	sameZone   = place{"Valkey, same zone", valkey, false, ""}
	otherZone  = place{"Valkey, another zone", valkey, true, ""}

	places = []place{
		atLeader, atFollower,
		{"`local-reads no`, at the leader", diskv, false, "no"},
		{"`local-reads no`, at a follower", diskv, true, "no"},
		sameZone, otherZone,
	}
)

// zoneResults are the results of the part "zones".
type zoneResults struct {
	origin
	Rounds   int       `json:"rounds"`
	Servers  []command `json:"servers"`
	Measured []waits   `json:"measured"`
}

// waits has the median times of one place in one round, in milliseconds.
type waits struct {
	Round int     `json:"round"`
	Place string  `json:"place"`
	Page  float64 `json:"page_ms"`
	Set   float64 `json:"set_ms"`
}

// compareZones measures every place in every round.
func (b *bench) compareZones(ctx context.Context) (*zoneResults, error) {
	z := &zoneResults{origin: b.origin, Rounds: b.settings.Rounds}
	a, err := process.FreePorts(2*members + 1)
	if err != nil {
		return nil, err
	}
	web, primary := a[members+1:], a[members]
	var public []string // of the members, and of the primary
	for _, addr := range a[:members+1] {
		p, err := newProxy(addr, zoneDelay)
		if err != nil {
			return nil, err
		}
		defer p.close()
		public = append(public, p.addr)
	}
	group := newDiskv("diskv", a[:members], public[:members], web, false)
	z.Servers, err = b.start(ctx, group, single(valkey, primary, slices.Concat(valkeyLine("data", primary), appendOnly("always"))...))
	if err != nil {
		return nil, err
	}
	for round := range z.Rounds {
		for _, p := range rotated(places, 2*round) {
			client, writer := primary, primary
			if p.system == diskv {
				client, writer, err = p.in(group)
			} else if p.away {
				client = public[members]
			}
			w := waits{Round: round, Place: p.title}
			if err == nil {
				w.Page, w.Set, err = measureWaits(ctx, client, writer, b.settings)
			}
			if err != nil {
				return nil, fmt.Errorf("zones, round %d: %s: %w", round+1, p.title, err)
			}
			z.Measured = append(z.Measured, w)
			b.printf("round %d  %-32s page %6.1f ms  SET %5.2f ms\n", round+1, p.title, w.Page, w.Set)
		}
	}
	return z, nil
}

// in gives a group the setting of the place, and returns the client's member and the leader.
func (p place) in(group *system) (member, leader string, err error) {
	if leader, err = group.target(false); err != nil {
		return "", "", err
	}
	if _, err := ask(leader, "CONFIG", "SET", "local-reads", p.localReads); err != nil {
		return "", "", err
	}
	member, err = group.target(p.away)
	return member, leader, err
}

// measureWaits returns the median time of a page while a second client writes another key, and then that of a SET.
func measureWaits(ctx context.Context, client, writer string, s settings) (page, set float64, _ error) {
	c, err := process.Dial(client)
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	write := func() error {
		_, err := c.Do("SET", "key", value)
		return err
	}
	read := func() error {
		for range pageReads {
			if reply, err := c.Do("GET", "key"); err != nil {
				return err
			} else if string(reply.Str) != value {
				return fmt.Errorf("GET returned %.20q, which is not the value of the SET before it", reply.Str)
			}
		}
		return ctx.Err()
	}
	err = write()
	writing, stop := context.WithCancel(ctx)
	written := make(chan error)
	go func() { written <- keepWriting(writing, writer) }()
	for begun := time.Now(); err == nil && time.Since(begun) < min(s.Warmup, zoneWarmup); {
		err = read()
	}
	if err == nil {
		page, err = medianTime(zonePages*s.Scale, read)
	}
	stop()
	if err := errors.Join(err, <-written); err != nil {
		return 0, 0, err
	}
	set, err = medianTime(zoneWrites*s.Scale, write)
	return page, set, err
}

// keepWriting writes a key that no page reads, until the context ends.
func keepWriting(ctx context.Context, addr string) error {
	c, err := process.Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	for err == nil && process.Sleep(ctx, writePause) {
		_, err = c.Do("SET", "other", value)
	}
	return err
}

// medianTime repeats some work, at least once, and returns its median time in milliseconds.
func medianTime(times float64, work func() error) (float64, error) {
	var ms []float64
	for range max(1, int(times)) {
		begun := time.Now()
		if err := work(); err != nil {
			return 0, err
		}
		ms = append(ms, 1000*time.Since(begun).Seconds())
	}
	return spreadOf(ms).Median, nil
}

// rows returns the medians over the rounds, for each place.
func (z *zoneResults) rows() (rows []waits) {
	for _, p := range places {
		var pages, sets []float64
		for _, w := range z.Measured {
			if w.Place == p.title {
				pages, sets = append(pages, w.Page), append(sets, w.Set)
			}
		}
		if len(pages) > 0 {
			rows = append(rows, waits{Place: p.title, Page: spreadOf(pages).Median, Set: spreadOf(sets).Median})
		}
	}
	return rows
}

// ratio returns the spread over the rounds of diskv's time for a page as a multiple of Valkey's.
// Each time is the mean of three zones, two of which are away from the leader or primary.
func (z *zoneResults) ratio() spread {
	var xs []float64
	for round := range z.Rounds {
		page := make(map[string]float64)
		for _, w := range z.Measured {
			if w.Round == round {
				page[w.Place] = w.Page
			}
		}
		xs = append(xs, (page[atLeader.title]+2*page[atFollower.title])/(page[sameZone.title]+2*page[otherZone.title]))
	}
	return spreadOf(xs)
}
