package pipeline

import (
	"time"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// Redis evicts before each command, so a read never sees a key that an earlier write of its client has displaced.
// Here an eviction is a further entry of the log. While the state is above its limit, a client's first reads
// after a write wait for that entry. A cache below its limit evicts ahead of need, and nothing waits.
const (
	// evictionSlots ends the wait if other writers, or a lower limit, keep the state too large.
	evictionSlots = 3
	// evictionPatience ends it if no eviction comes, as during CLIENT PAUSE.
	evictionPatience = 500 * time.Millisecond
)

// heldReads is a batch that waits for an eviction, at most until a slot or an uptime.
type heldReads struct {
	batch *batch
	slot  paxos.Slot
	until time.Duration
}

// owesEviction reports whether a cache is above its limit. It and the following methods run on the event loop.
func (m *Member) owesEviction(r *replica.Replica) bool {
	if m.Options.Shardmaster() || r.Paused() || !node.StoreOf(r).CanEvict() {
		return false
	}
	used, limit := r.Memory()
	return limit != 0 && used > limit
}

// observeEviction renews isCache.
func (m *Member) observeEviction(r *replica.Replica) {
	if is := !m.Options.Shardmaster() && node.StoreOf(r).Policy() != "noeviction"; is != m.isCache.Load() {
		m.isCache.Store(is)
	}
}

func (m *Member) holdReads(r *replica.Replica, b *batch) {
	m.heldReads = append(m.heldReads, heldReads{b, r.Applied() + evictionSlots, m.Node.Uptime() + evictionPatience})
}

// releasesReads reports whether the oldest held batch may run.
func (m *Member) releasesReads(r *replica.Replica) bool {
	if len(m.heldReads) == 0 {
		return false
	}
	first := m.heldReads[0]
	return r.Applied() >= first.slot || m.Node.Uptime() >= first.until || !m.owesEviction(r)
}

func (m *Member) releaseReads(r *replica.Replica) {
	for m.releasesReads(r) {
		b := m.heldReads[0].batch
		m.heldReads[0] = heldReads{}
		m.heldReads = m.heldReads[1:]
		b.submit(r)
	}
}
