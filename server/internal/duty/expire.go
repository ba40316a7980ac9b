package duty

import (
	"time"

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
	if !ok {
		return
	}
	if at <= clock {
		r.AdvanceTime()
	}
	d.expiresAt = now + min(time.Duration(max(at, clock)-clock), time.Hour)
}
