package replica

import (
	"slices"
	"time"
)

// A cache above its limit takes a write only after evictions of about the same size. Otherwise fast
// writers would outrun the leader's search for victims, up to the hard limit, and get errors. Waiting
// for the whole excess instead would block all writers after a lower limit.

const (
	// commandGrowth is the memory that a command is presumed to add beside its own bytes.
	commandGrowth = 128
	// meterPatience ends the wait of writes if no further eviction is proposed.
	meterPatience = time.Second
	// companyPatience ends the wait of an eviction for a write with which it can share its slot.
	companyPatience = 20 * time.Millisecond
)

// writeMeter counts the bytes that writes may add above the limit.
type writeMeter struct {
	credit  int64         // negative after a large write
	until   time.Duration // it counts up to this time
	evicts  bool          // the queue has an eviction
	engaged bool          // in the present round
}

// grant adds the bytes of an eviction.
func (m *writeMeter) grant(freed int64, now time.Duration) {
	m.credit = min(m.credit, 0) + freed
	m.until = now + meterPatience
	m.evicts = true
}

// engage decides whether the writes of a round must wait.
func (m *writeMeter) engage(now time.Duration, overLimit func() bool) {
	m.engaged = now < m.until && overLimit()
	if !m.engaged {
		m.credit = 0
	}
}

// allows returns the size of the next batch, and whether one may be proposed at all.
func (m *writeMeter) allows(most int) (bytes int, ok bool) {
	if !m.engaged {
		return most, true
	}
	return int(min(m.credit, int64(most))), m.credit > 0 || m.evicts
}

// charge counts a proposed batch.
func (m *writeMeter) charge(batch []command, bytes int) {
	for i := 0; m.evicts && i < len(batch); i++ {
		if batch[i].evicts {
			m.evicts, bytes = false, bytes-len(batch[i].bytes)-commandGrowth
		}
	}
	m.credit -= int64(bytes + commandGrowth*countCommands(batch))
}

// ProposeEviction is like [Replica.Propose] for a command that frees some bytes. It goes before the commands
// that wait for it.
func (r *Replica) ProposeEviction(t Token, cmd []byte, freed int64) {
	p := &r.proposals
	if !r.leading || r.suspect() || r.machine.stalled() != 0 { // a stall keeps the order of the queue
		r.Propose(t, cmd)
		return
	}
	since := r.now.Mono
	if len(p.queue) > 0 {
		since = p.queue[0].since // the queue is in the order of age
	}
	p.queue, p.bytes = slices.Insert(p.queue, 0, command{token: t, bytes: cmd, since: since, evicts: true}), p.bytes+len(cmd)
	p.meter.grant(freed, r.now.Mono)
	r.values.gate.reset(r.values.fetcher) // its batch has another first command now
}

// evictionAwaitsWrite reports whether the queue has only an eviction that can wait for the next write. A cache evicts ahead of
// need, so each write of a lone client would otherwise cost a second fsync.
func (p *proposals) evictionAwaitsWrite(now time.Duration) bool {
	return len(p.queue) == 1 && p.queue[0].evicts && !p.meter.engaged && now < p.queue[0].since+companyPatience
}

// cacheOverLimit reports whether a cache waits for evictions.
func (r *Replica) cacheOverLimit() bool {
	used, limit := r.Memory()
	return limit != 0 && used > limit && r.machine.leaderEvicts() && r.machine.stalled() == 0
}
