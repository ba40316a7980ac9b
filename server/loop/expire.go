package loop

import (
	"slices"
	"time"

	"diskv/internal/state/sizing"
	"diskv/kv"
)

// expiry removes expired keys in an idle group. Only a batch removes them, so they would stay, and clients at any member
// would wait for their invalidations and notifications. The leader proposes an empty batch when the next key is due.
type expiry struct {
	searchedAt time.Duration // time of the last search for expired keys
	dueAt      time.Duration // when that search expects the next one; 0: never
}

// expiryInterval is the shortest interval between two batches that only remove expired
// keys.
const expiryInterval = 20 * time.Millisecond

func (e *expiry) run(rd *round) {
	if rd.now-e.searchedAt >= expiryInterval {
		e.dueAt = 0
		if !rd.facts.LazyExpiry && !rd.facts.ClientsPaused {
			e.search(rd)
		}
	}
	if e.dueAt != 0 {
		rd.tickBy(max(e.dueAt, e.searchedAt+expiryInterval))
	}
}

// search proposes the removal of expired keys, and notes when the next key expires.
func (e *expiry) search(rd *round) {
	e.searchedAt = rd.now
	clock, leading := rd.replica.LeaderTime()
	if !leading {
		return
	}
	at, ok := rd.store.NextExpiry()
	if scanCanResume(rd) {
		at, ok = clock, true
	}
	if !ok {
		return
	}
	if at <= clock && !rd.store.IndexStepDue() { // otherwise the stepper proposes batches
		rd.replica.AdvanceTime()
	}
	e.dueAt = rd.now + min(time.Duration(max(at, clock)-clock), time.Hour)
}

// scanCanResume reports whether a paused scan would have memory in the next batch. The store cannot know
// that, because only a batch brings it a higher limit.
func scanCanResume(rd *round) bool {
	store := rd.store
	if !slices.ContainsFunc(store.Indexes(), func(ix kv.IndexStatus) bool { return ix.Paused }) {
		return false
	}
	used := store.Memory()
	room, configured := rd.replica.MemoryBounds()
	if values := store.Values(); values.Active() {
		room = sizing.Capacity(room, used, used-values.Spared())
	}
	below := func(limit int64) bool { return limit == 0 || used < limit }
	return below(room) && (below(configured) || store.IgnoresCap())
}
