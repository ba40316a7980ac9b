package stream

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"diskv/internal/data/stream"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// idleFor reports whether a pending entry has waited at least some ms.
func idleFor(c *command.Call, p stream.Pending, least int64) bool {
	return idleSince(c, p.Delivered) >= least || p.Released() && c.Has(release.ReleasedEntries)
}

// transfer writes a pending entry that may have had another owner.
func (g *consumerGroup) transfer(before, after stream.Pending) {
	g.removeRow(g.ownedRow(before).Key)
	g.C.Budget.Hold(work.Entry + 2*(len(g.Name)+len(after.Consumer))) // for the two rows
	g.putRow(after.Row(g.pending))
	g.putRow(g.ownedRow(after))
}

// nackOptions are the arguments of XNACK after the group.
type nackOptions struct {
	silent, force bool
	retries       int64 // replaces the number of deliveries, unless it is negative
	ids           [][]byte
}

// parse returns false if the call has failed.
func (o *nackOptions) parse(c *command.Call) (ok bool) {
	o.silent, o.retries = command.Is(c.Args[3], "SILENT"), -1
	if command.Is(c.Args[3], "FATAL") {
		o.retries = math.MaxInt64
	} else if !o.silent && !command.Is(c.Args[3], "FAIL") {
		c.Fail("ERR mode must be SILENT, FAIL, or FATAL")
		return false
	}
	p := value.OptionsFrom(c, 4)
	for p.More() {
		switch {
		case p.Flag("FORCE"):
			o.force = true
		case p.Paid("RETRYCOUNT"):
			o.retries = p.IntegerFrom(0, "ERR Invalid RETRYCOUNT value, must be >= 0")
		case p.Paid("IDS"):
			o.ids = idBlock(c, &p, "ERR numids must be a positive integer", "ERR number of IDs doesn't match numids")
		default:
			p.Fail(fmt.Sprintf("ERR Unrecognized XNACK option '%s'", command.Cut(p.Peek(), value.ShownName)))
		}
	}
	p.Require(o.ids != nil, "ERR syntax error, expected IDS keyword")
	return p.OK()
}

// xnack implements XNACK key group SILENT|FAIL|FATAL IDS count id ... [RETRYCOUNT n] [FORCE].
func xnack(c *command.Call) {
	var o nackOptions
	g := groupOfCommand(c)
	if g == nil || !o.parse(c) {
		return
	}
	ids, ok := listedIDs(c, o.ids)
	if !ok {
		return
	}
	n := 0
	for i := 0; i < len(ids) && c.Going(); i++ {
		before, pending := g.delivery(ids[i])
		if _, exists := g.entry(ids[i]); !pending && (!o.force || !exists) {
			continue
		}
		after := stream.Pending{ID: ids[i], Deliveries: before.Deliveries}
		if o.retries >= 0 {
			after.Deliveries = o.retries
		} else if o.silent {
			after.Deliveries = max(after.Deliveries-1, 0)
		}
		g.transfer(before, after)
		n++
	}
	if _, known := g.consumer(nil); n > 0 && !known {
		g.putRow(stream.Consumer{Seen: presentDate(c), Active: stream.NeverActive}.Row(g.consumers))
	}
	before := c.Env.Memory()
	g.noteWork()
	g.Save()
	c.LimitMove(before)
	c.Number(n)
}

// claimable returns the entries that XREADGROUP takes with the option CLAIM, the longest idle first.
func (g *consumerGroup) claimable(r *command.StreamRead) (found []stream.Pending) {
	const pendingBytes = 56
	c := g.C
	for p := range g.deliveries(g.pending, g.table(g.pending)) {
		if !idleFor(c, p, r.MinIdle) {
			continue
		}
		if _, exists := g.entry(p.ID); exists {
			found = draft.Append(c, found, p, pendingBytes)
		}
	}
	if !c.Spend(work.Sort(len(found), 0)) {
		return nil
	}
	slices.SortFunc(found, func(a, b stream.Pending) int {
		c.Budget.Pass(work.Step)
		return cmp.Or(cmp.Compare(a.Delivered, b.Delivered), a.ID.Compare(b.ID))
	})
	return found[:rowRange{0, len(found)}.first(r.Count).Len()]
}

// serveClaims replies with the idle entries and the new ones, and gives the idle ones to the consumer.
// Each entry also has its idle time and its earlier deliveries.
func (s *keyRead) serveClaims(r *command.StreamRead, entries rowRange) {
	c := s.C
	reply := func(e stream.Entry, idle, deliveries int64) {
		c.Array(4)
		replyEntryParts(c, e)
		if c.Room(48) {
			c.Out = resp.AppendInt(resp.AppendInt(c.Out, idle), deliveries)
		}
	}
	c.Array(len(s.idle) + entries.Len())
	for i := 0; i < len(s.idle) && c.Going(); i++ {
		p := s.idle[i]
		e, _ := s.entry(p.ID)
		reply(e, idleSince(c, p.Delivered), p.Deliveries)
		s.group.transfer(p, stream.Pending{ID: p.ID, Delivered: presentDate(c), Deliveries: stream.Increment(p.Deliveries), Consumer: r.Consumer})
	}
	for _, row := range s.Forward(entries.from, entries.to) {
		reply(stream.ReadEntry(row), 0, 0)
	}
}
