package pipeline

import (
	"diskv/replica"
	"diskv/server/internal/conn"
)

// The replies of a pipeline's writes appear all at once, when their slot is applied, and the member must keep them until
// the client has read them. A fixed bound for each pipeline would let a few clients exhaust the memory. So the member reserves
// memory before it submits the writes, and logs the amount as the bound of the run. The store sends back the writes beyond it.
// These are submitted again when the earlier replies have left, so a client that does not read stops its own writes.
//
// A rider cannot wait for memory either, because the next write takes its state away. So the reservation has a place for each one,
// which pays for a small reply or else for a view. A part ends where its places do.
//
// Invariants:
//  1. The writes of a part exceed its bound by one reply at most. So do its riders, beyond their places.
//  2. Beyond leastBound and leastPlaces, reservations end where slow clients would lose their connections.
//  3. A client with large replies submits no counted write and no rider while that memory is taken.

const (
	// leastBound needs no reservation, because smaller replies do not count as unsent. So a client with small replies never waits.
	leastBound = conn.FlushBytes
	// spareShare is the divisor of the spare memory that a client gets beyond its known need.
	spareShare = 8
	// partShare is the divisor of the pool for the largest part. On their way through the slot's buffer and the client's, replies take
	// four times their size for a moment. A small member that is full has no more than the pool for that.
	partShare = 8
	// placeBytes is the memory of a place. Half of it is for the reply, and half for the view.
	placeBytes = 8 << 10
	// leastPlaces is what each part gets in any case.
	leastPlaces = leastBound / placeBytes
)

// replyWindow sizes the parts of one client's batches of writes, from the replies of the previous part.
type replyWindow struct {
	open     bool  // the present part has counted requests, and has no outcome yet
	reserved int64 // the present part's share of [unsentReplies.reserved]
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

// unreserved returns the memory for replies that the next part of writes may reserve.
func (m *Member) unreserved() int64 {
	return conn.MostOf(m.unsent.limit()) - m.Pool.Owed() - m.unsent.reserved - int64(m.readers.Riders())*placeBytes
}

// offeredPlaces returns the most riders of the next part. It leaves half of the memory to bounds and to other clients.
func (m *Member) offeredPlaces() int { return max(int(m.unreserved()/2/placeBytes), leastPlaces) }

// awaitsMemory reports whether the next part must wait until other clients have read the replies of their writes.
func (b *batch) awaitsMemory() bool {
	mayGrow := b.kind == writes && b.counted && b.window.large
	return mayGrow && b.member.unreserved()+b.member.unsent.writtenOff <= 0
}

// openWindow reserves memory for the replies of a part of writes. It runs on the event loop.
func (b *batch) openWindow(part []request) {
	places := 0
	for i := 0; b.mixed && i < len(part); i++ {
		if part[i].isRider() {
			places++
		}
	}
	b.reserve(int64(places) * placeBytes)
	b.run.Terms.Counted = b.counted
	b.run.Terms.Bound = 0
	if b.counted {
		b.chooseBound(part, places > 0)
	}
	b.allow.Bytes += places * placeBytes / 2
}

func (b *batch) reserve(bytes int64) {
	b.window.reserved += bytes
	b.member.unsent.reserved += bytes
}

// chooseBound gives the run of a part the bound of its replies.
func (b *batch) chooseBound(part []request, hasRiders bool) {
	w := &b.window
	w.open = true
	if len(part)+len(b.repeats) > 1 || part[0].OnlyReads() { // a single write needs none
		bound := b.reserveBound(hasRiders)
		b.allow.Bytes = int(bound)
		b.run.Terms.Bound = uint32(bound)
	}
	if w.large {
		b.reserve(int64(w.largest))
	}
	w.largest = 0
}

// reserveBound adds a bound to the reservation of the window, and returns it. twice means that both the writes and the riders get it.
func (b *batch) reserveBound(twice bool) int64 {
	w, shares := &b.window, int64(1)
	if twice {
		shares = 2
	}
	pool := b.member.unsent.limit() / 2
	bound := w.bound((b.member.unreserved()-pool/2)/shares, pool/shares)
	if b.pops {
		bound = leastBound
	}
	if bound > leastBound || w.large {
		b.reserve(shares * bound)
	}
	return bound
}

// closeWindow frees the reservation of a finished part, whose replies count as unsent from now on, and its views in the
// pool of readers. It runs on the event loop.
func (b *batch) closeWindow() {
	w := &b.window
	w.owed = 0
	if b.replyBytes >= leastBound { // also those of queries, which leave one by one if they are staged
		w.owed = b.replyBytes
	}
	b.reserve(-w.reserved)
	if !w.open {
		return
	}
	w.open = false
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
