package lease

import "time"

// interest is the time after a read for which a member wants a lease. An idle group sends no messages for leases.
const interest = time.Second

// Request asks a leader for a lease.
type Request struct {
	Process uint64        // tells the asker from other processes of its member
	AskedAt time.Duration // by the asker's clock
}

// Grant answers a [Request].
type Grant struct {
	Request
	Length time.Duration // which the leader counts from the grant
	// Slot is the end of the leader's log at the first of a series of grants. The leader shows no later slot that
	// the holder lacks.
	Slot uint64
	Time int64 // the leader's log time at the grant, in ns
}

// Holder is a follower's end of its leases.
type Holder struct {
	wantedUntil time.Duration
	retired     bool

	askedAt  time.Duration // of the last request that it has not returned; 0: none
	voidedAt time.Duration // the grants for requests up to this time do not count
	grant    Grant
	until    time.Duration

	// The slots after settled, up to unsettled, may have brought elements that belong to blocked clients.
	settled, unsettled uint64
}

// Want records a read.
func (h *Holder) Want(now time.Duration) { h.wantedUntil = now + interest }

// Retire ends all requests of the process.
func (h *Holder) Retire() { h.retired = true }

// Ask reports whether the holder sends a request now. Its last one must have the given age.
func (h *Holder) Ask(now, age time.Duration) bool {
	if now >= h.wantedUntil || h.retired || h.askedAt != 0 && now < h.askedAt+age {
		return false
	}
	h.askedAt = now
	return true
}

// Take takes a grant for this process. The holder counts from its request, because the grant may have been on its
// way for any time.
func (h *Holder) Take(g Grant) {
	if until := g.AskedAt + margin(g.Length); g.AskedAt > h.voidedAt && until > h.until {
		h.grant, h.until = g, until
		h.Unsettle(g.Slot) // the Accepts before a grant do not tell
	}
}

// Awaited reports whether the leader may wait for this holder. It must then report each slot at once.
func (h *Holder) Awaited(now time.Duration) bool { return h.askedAt != 0 && now < h.askedAt+2*Longest }

// Void ends the lease, and the grants that are on their way.
func (h *Holder) Void(now time.Duration) { h.voidedAt, h.until = now, 0 }

// Return is Void for a holder that tells the leader.
func (h *Holder) Return(now time.Duration) {
	h.Void(now)
	h.askedAt = 0
}

// EnterTerm forgets all about the last leader.
func (h *Holder) EnterTerm() { *h = Holder{wantedUntil: h.wantedUntil, retired: h.retired} }

// End returns the end of the lease of a follower whose log ends with a slot, or 0.
func (h *Holder) End(held uint64) time.Duration {
	if held < h.grant.Slot {
		return 0
	}
	return h.until
}

// LatestTime returns a log time that the leader's clock has not passed.
func (h *Holder) LatestTime(now time.Duration) int64 {
	return h.grant.Time + int64(now-h.grant.AskedAt)*10/9
}

// Unsettle records that clients were blocked when the leader sent a slot.
func (h *Holder) Unsettle(slot uint64) { h.unsettled = max(h.unsettled, slot) }

// Settle records that blocked clients have got their share of the slots up to one.
func (h *Holder) Settle(slot uint64) { h.settled = max(h.settled, slot) }

// Certain returns the last of the applied slots whose effects a read may show.
func (h *Holder) Certain(applied uint64) uint64 {
	if h.settled < h.unsettled {
		return min(applied, h.settled)
	}
	return applied
}
