package settle

import (
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
)

// Redirects has the hash slots for which a pipeline has got MOVED. The zero value has none.
//
// A shard or the leadership can arrive in the middle of a pipeline. A GET would then get MOVED, and the DEL behind it would delete the
// value unread. So the later writes to that slot get the same redirect, and the library repeats them in their order.
//
// Unlike the rest of a [Stop], this waits for no silence. A library follows MOVED at once, and may be back within a millisecond.
// It would use up its redirects if that counted as the same pipeline.
type Redirects struct {
	bySlot   map[int]redirect
	caughtUp time.Duration // when all input was last answered, while more was arriving
}

type redirect struct {
	refusal string
	at      time.Duration
}

// Note takes an error reply to a request with keys in a slot.
func (r *Redirects) Note(slot int, reply []byte, now time.Duration) {
	if relay.Code(reply) != verdict.Moved || r.Refusal(slot) != "" {
		return
	}
	if r.bySlot == nil {
		r.bySlot = make(map[int]redirect)
	}
	r.bySlot[slot] = redirect{errorText(reply), now}
}

// Refusal returns the redirect for a write to a slot, or nothing.
func (r *Redirects) Refusal(slot int) string {
	given := r.bySlot[slot]
	if r.caughtUp-given.at > maxStop {
		return ""
	}
	return given.refusal
}

// IsEmpty reports whether the pipeline has got no redirect.
func (r *Redirects) IsEmpty() bool { return r.bySlot == nil }

// CaughtUp is [Stop.CaughtUp]. It ends the old redirects of a connection whose input never ends.
func (r *Redirects) CaughtUp(now time.Duration) { r.caughtUp = now }

// End notes that all input is answered, and no more has arrived.
func (r *Redirects) End() { r.bySlot = nil }
