package pipeline

import (
	"diskv/replica"
	"diskv/server/internal/conn"
)

// The replies of a pipeline's writes appear all at once, when their slot is applied, and the member must keep them until
// the client has read them. A fixed bound for each pipeline would let a few clients exhaust the memory. So the member reserves
// memory before it submits the writes, and logs the amount as [kv.Command.ReplyBound]. The store sends back the writes beyond it.
// These are submitted again when the earlier replies have left, so a client that does not read stops its own writes.
//
// Invariants:
//  1. The writes of a part exceed its bound by one reply at most. So do its riders, beyond their places (rider_places.go).
//  2. A bound above leastBound comes from half of the memory for unsent replies. So it never costs a client its connection.
//  3. A client with large replies submits no counted write and no rider while the replies of writes take most of that memory.

const (
	// leastBound needs no reservation, because smaller replies do not count as unsent. So a client with small replies never waits.
	leastBound = conn.FlushBytes
	// spareShare is the divisor of the spare memory that a client gets beyond its known need.
	spareShare = 8
	// partShare is the divisor of the pool for the largest part. On their way through the slot's buffer and the client's, replies take
	// four times their size for a moment. A small member that is full has no more than the pool for that.
	partShare = 8
)

// replyWindow sizes the parts of one client's batches of writes, from the replies of the previous part.
type replyWindow struct {
	open     bool  // the present part has counted requests, and has no outcome yet
	reserved int64 // its share of [unsentReplies.reserved]
	bytes    int   // of all replies of the previous part
	largest  int   // the largest reply to one of its writes
	large    bool  // bytes has reached leastBound
	// requests is the most that the next part takes; 0: all. Without it, each slot would log the whole rest of the batch again.
	requests int
	owed     int // bytes of the replies of the finished part, if they are large
	waiting  int // the rest of these that is not yet in the output
}

// limit returns how many of some requests the next part takes.
func (w *replyWindow) limit(requests int) int {
	if w.requests == 0 {
		return requests
	}
	return min(requests, w.requests)
}

// bound returns the bytes of replies for the next part, if some bytes of a pool are free. It leaves half of these to other
// clients. While most of the pool is free, it is generous, so that a new pipeline needs only one slot.
func (w *replyWindow) bound(free, pool int64) int64 {
	wanted := max(2*int64(w.bytes), (free-pool/2)/spareShare)
	return max(min(wanted, free/2, pool/partShare, maxReplies), leastBound)
}

// takenByWrites returns the memory of the clients with a debt, and that for the replies of writes under way.
func (m *Member) takenByWrites() int64 { return m.Pool.Owed() + m.unsent.reserved }

// awaitsMemory reports whether the next part must wait until other clients have read the replies of their writes.
func (b *batch) awaitsMemory() bool {
	mayGrow := b.kind == writes && b.counted && b.window.large
	return mayGrow && b.member.takenByWrites()-b.member.unsent.writtenOff >= conn.MostOf(b.member.unsent.limit())
}

// openWindow reserves memory for the replies of a part of writes, and stamps the bound on its first counted request.
// The riders have their places. It runs on the event loop.
func (b *batch) openWindow(part []request) {
	w := &b.window
	if !b.counted {
		return
	}
	opener := firstCounted(part)
	if opener == nil {
		return
	}
	w.open = true
	if w.large {
		w.reserved = int64(w.largest)
	}
	w.largest = 0
	var bound int64
	if len(part) > 1 || opener.OnlyReads() { // a single write needs none
		bound = b.reserveBound(b.places > 0)
		b.allow.Bytes = int(bound)
	}
	b.member.unsent.reserved += w.reserved
	if cmd := &opener.Command; bound > 0 || cmd.Counted {
		cmd.OpensCount = true
		cmd.Counted = false
		cmd.ReplyBound = uint32(bound)
		*opener.logEntry() = b.encode(cmd, cmd.Size())
	}
}

// firstCounted returns the first request of a part whose reply the store counts, or nil.
func firstCounted(part []request) *request {
	for i := range part {
		if cmd := &part[i].Command; cmd.OpensCount || cmd.Counted {
			return &part[i]
		}
	}
	return nil
}

// reserveBound adds a bound to the reservation of the window, and returns it. twice means that both the writes and the riders get it.
func (b *batch) reserveBound(twice bool) int64 {
	w, shares := &b.window, int64(1)
	if twice {
		shares = 2
	}
	pool := b.member.unsent.limit() / 2
	bound := w.bound((pool-b.member.takenByWrites())/shares, pool/shares)
	if b.pops {
		bound = leastBound
	}
	if bound > leastBound || w.large {
		w.reserved += shares * bound
	}
	return bound
}

// closeWindow frees the reservation of a finished part, whose replies count as unsent from now on. It runs on the event loop.
func (b *batch) closeWindow() {
	w := &b.window
	w.owed = 0
	if b.replyBytes >= leastBound { // also those of queries, which leave one by one if they are staged
		w.owed = b.replyBytes
	}
	if !w.open {
		return
	}
	b.member.unsent.reserved -= w.reserved
	w.open = false
	w.reserved = 0
	w.bytes = b.replyBytes
	w.large = b.replyBytes >= leastBound
	w.requests = min(2*w.requests, maxBatch)
	for i := 1; i < b.submitted; i++ {
		if req := &b.reqs[i]; req.isLogged() && req.outcome == replica.Deferred { // the first that was sent back
			w.requests = 2 * i
			return
		}
	}
}

// setWaiting lets the replies that are still in the batch count as unsent, while the client reads the earlier ones.
func (b *batch) setWaiting(bytes int) {
	bytes = max(bytes, 0)
	if bytes != b.window.waiting {
		b.window.waiting = bytes
		b.pin()
	}
}

// pin lets the memory of the batch count as unsent.
func (b *batch) pin() { b.out.Pin(b.longBytes + int64(b.window.waiting)) }
