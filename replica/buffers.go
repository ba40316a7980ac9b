package replica

// A collection of a large heap is expensive, so requests leave as little garbage as possible.
const (
	// keptRequests is the largest capacity of a list of requests or replies that is reused.
	keptRequests = 8 << 10
	// arenaBytes is the size of the memory that small replies share.
	arenaBytes = 8 << 10
	// minRoom is the least [Allowance.Room] that is worth a try.
	minRoom = 64
)

// emptied returns an empty list, with the memory of a used one unless that is large.
func emptied[T any](used []T) []T {
	if cap(used) > keptRequests {
		return nil
	}
	clear(used)
	return used[:0]
}

// sameArray reports whether two lists end in the same backing array.
func sameArray[T any](a, b []T) bool {
	return cap(a) > 0 && cap(b) > 0 && &a[:cap(a)][cap(a)-1] == &b[:cap(b)][cap(b)-1]
}

// Recycle lets a later [Output] reuse the list of replies of an earlier one. Their data
// stays valid. The call is optional.
func (r *Replica) Recycle(replies []Reply) {
	if len(r.out.Replies) == 0 {
		r.out.Replies = emptied(replies)
	}
}

// reserveReply makes room for a small reply, so that the arena rarely copies earlier ones.
func (r *Replica) reserveReply() {
	if cap(r.arena)-len(r.arena) < arenaBytes/16 {
		r.arena = make([]byte, 0, arenaBytes)
	}
}

// roomFor returns the memory whose spare capacity takes the reply to a query.
func (r *Replica) roomFor(a *Allowance) *[]byte {
	if cap(a.Room)-len(a.Room) >= minRoom {
		return &a.Room
	}
	r.reserveReply()
	return &r.arena
}

// dropFirst removes the first n elements of a queue.
func dropFirst[T any](queue []T, n int) []T {
	if n == len(queue) {
		return emptied(queue)
	}
	clear(queue[:n])
	return queue[n:]
}
