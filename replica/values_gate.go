package replica

import (
	"fmt"
	"math"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/cold"
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/fetch"
)

// gate reads the declared values of a batch before its proposal. A command in the log must run, so one that needs a lost value
// stops every member. Before the log it can still be refused. That puts the reads before the fsync instead of beside it. So only
// a leader uses the gate that has no peer for a repair, or knows of damage.
type gate struct {
	claim   *fetch.Claim // nil: no batch waits
	bytes   int          // of the commands of that batch
	covered int          // the claim has all values of so many of them
}

func (g *gate) reset(f *fetch.Fetcher) {
	if g.claim != nil {
		f.Release(g.claim)
	}
	*g = gate{}
}

func (g *gate) hasBatch() bool { return g.claim != nil }

// usesGate reports whether the next batch must pass admitBatch.
func (v *values) usesGate() bool {
	return v.gate.hasBatch() || v.active() && (v.fetcher.Peers == 0 || v.stats.DamagedFiles > 0 || v.fetcher.HasLost())
}

// admitBatch loads the values for the next batch, and refuses the commands whose values are lost. It then measures the batch like
// [proposals.nextBatch]. That has no commands while values are under way.
func (v *values) admitBatch(p *proposals, limit int) (commands, size int) {
	g, f := &v.gate, v.fetcher
	for len(p.queue) > 0 {
		if g.claim == nil {
			p.unpack()
			n, _ := p.nextBatch(limit)
			g.load(f, v.machine, p.queue[:n])
		}
		if !g.claim.Ready() {
			break
		}
		if refused := g.refuseLost(v.machine, p); !refused {
			return p.nextBatch(min(limit, g.bytes))
		}
		g.reset(f)
	}
	return 0, 0
}

// unpack replaces the bundles in the queue by their steps, each of which the gate may refuse alone.
func (p *proposals) unpack() {
	if !slices.ContainsFunc(p.queue, func(c command) bool { return c.steps > 0 }) {
		return
	}
	single := make([]command, 0, countCommands(p.queue))
	for _, c := range p.queue {
		entries := c.appendEntries(nil)
		p.bytes -= len(c.bytes)
		c.steps = 0
		for _, c.bytes = range entries {
			single = append(single, c)
			p.bytes += len(c.bytes)
			c.follows = true
		}
	}
	p.queue = single
}

// load takes whole pipelines until their values fill a window. Beyond it, it only checks the values that are known as lost.
func (g *gate) load(f *fetch.Fetcher, m cold.Machine, batch []command) {
	g.claim = new(fetch.Claim)
	for _, c := range batch {
		if g.claim.Bytes() < fetch.Window {
			f.Add(g.claim, m.Needs(nil, c.bytes, fetch.Window)...)
			g.covered++
		} else if !c.follows {
			return
		}
		g.bytes += len(c.bytes)
		if f.HasLost() {
			f.Add(g.claim, slices.DeleteFunc(m.Needs(nil, c.bytes, math.MaxInt), func(v *cold.Fetch) bool { return !f.IsLost(v.Ref) })...)
		}
	}
}

// refuseLost refuses the commands of the batch that need a lost value, and reports whether there were any. It holds back the rest of
// their pipelines, because a write may depend on the reply to an earlier read.
func (g *gate) refuseLost(m cold.Machine, p *proposals) (refused bool) {
	if !g.claim.Failed() {
		return false
	}
	n, _ := p.nextBatch(g.bytes)
	for i := 0; i < n; i++ {
		err := g.lostAmong(m.Needs(nil, p.queue[i].bytes, math.MaxInt))
		if err == nil {
			continue
		}
		refused = true
		n -= p.holdBackRest(m, i)
		reply := resp.AppendError(nil, fmt.Sprintf(verdict.ValueLostFormat, err))
		if removed := p.answerQueued(i, reply); removed {
			i--
			n--
		}
	}
	return refused
}

// holdBackRest answers the commands that follow one of the queue in its pipeline, as far as their member can submit them again.
// It returns how many of them have left the queue.
func (p *proposals) holdBackRest(m cold.Machine, refused int) (removed int) {
	for i := refused + 1; i < len(p.queue) && p.queue[i].follows; i++ {
		reply := m.HoldBack(p.queue[i].bytes)
		if reply == nil {
			continue
		}
		if left := p.answerQueued(i, reply); left {
			i--
			removed++
		}
	}
	return removed
}

func (g *gate) lostAmong(needs []*cold.Fetch) error {
	for _, v := range needs {
		if failure, _ := g.claim.Failure(v.Ref); failure.Lost {
			return failure.Err
		}
	}
	return nil
}

// answerQueued gives a command of the queue a reply in place of its execution. That of a numbered command goes through the log,
// because an earlier leader may have proposed the command itself. That of a step does too, and ends its run.
func (p *proposals) answerQueued(i int, reply []byte) (removed bool) {
	c := &p.queue[i]
	p.bytes -= len(c.bytes)
	if h, _, headed := origin.Cut(c.bytes); headed && h.Kind == origin.Command {
		c.bytes = origin.Refuse(c.bytes, reply, true)
		p.bytes += len(c.bytes)
		return false
	}
	p.out.reply(c.token, Done, reply)
	if i+1 < len(p.queue) && !c.follows {
		p.queue[i+1].follows = false
	}
	p.queue = slices.Delete(p.queue, i, i+1)
	return true
}

// proposed keeps the values of the admitted batch until the machine has passed them.
func (v *values) proposed(s paxos.Slot) {
	if g := &v.gate; g.claim != nil {
		v.ahead.Adopt(g.claim, fetch.Position{Slot: s, Command: g.covered})
		*g = gate{}
	}
}
