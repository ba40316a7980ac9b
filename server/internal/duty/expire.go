package duty

import (
	"slices"
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// expiryInterval is the shortest interval between two batches that only remove expired
// keys.
const expiryInterval = 20 * time.Millisecond

// expire removes expired keys at a leader. In an idle group they would otherwise stay, and
// clients at any member would wait for their invalidations and notifications.
func (d *Duties) expire(r *replica.Replica, now time.Duration) {
	if now-d.expired >= expiryInterval {
		d.expiresAt = 0
		if !d.settings.LazyExpiry.Load() && !d.paused(now) {
			d.findExpired(r, now)
		}
	}
	if d.expiresAt != 0 {
		d.node.TickBy(max(d.expiresAt, d.expired+expiryInterval))
	}
}

// findExpired proposes the removal of expired keys, and notes when the next key expires.
func (d *Duties) findExpired(r *replica.Replica, now time.Duration) {
	d.expired = now
	clock, leading := r.LeaderTime()
	if !leading {
		return
	}
	at, ok := node.StoreOf(r).NextExpiry()
	if scanCanResume(r) {
		at, ok = clock, true
	}
	if !ok {
		return
	}
	if at <= clock && !node.StoreOf(r).IndexStepDue() { // otherwise the stepper proposes batches
		r.AdvanceTime()
	}
	d.expiresAt = now + min(time.Duration(max(at, clock)-clock), time.Hour)
}

// scanCanResume reports whether a paused scan would have memory in the next batch. The store cannot know
// that, because only a batch brings it a higher limit.
func scanCanResume(r *replica.Replica) bool {
	store := node.StoreOf(r)
	if !slices.ContainsFunc(store.Indexes(), func(ix kv.IndexStatus) bool { return ix.Paused }) {
		return false
	}
	room, configured := r.MemoryBounds()
	below := func(limit int64) bool { return limit == 0 || store.Memory() < limit }
	return below(node.CapacityOf(r, room)) && (below(configured) || store.IgnoresCap())
}
