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
	if now-d.expired < expiryInterval || d.settings.LazyExpiry.Load() || d.paused(now) {
		return
	}
	d.expired = now
	if clock, leading := r.LeaderTime(); leading {
		if at, ok := node.StoreOf(r).NextExpiry(); ok && at <= clock {
			r.AdvanceTime()
		}
	}
}
