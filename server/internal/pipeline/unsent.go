package pipeline

import (
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/internal/conn"
)

// unsentReplies bounds the memory of replies that clients have not read yet.
//
// Large replies share an allowance. When it is spent, reads with large replies wait
// in the replica until other clients have read their replies. Small replies still pass. When
// most of the memory is taken, slow clients with large replies lose their connections.
//
// The replies of chosen writes cannot wait, and one push may serve thousands of waiters. If they
// overflow the memory, the member is congested: it executes nothing until they have left.
type unsentReplies struct {
	limit, overflow func() int64
	batch           int64 // bytes of the values that the writes of one batch may return

	congested  bool
	allow      replica.Allowance // for the replies of the current turn
	granted    int64             // the limit at its beginning
	writtenOff int64             // [conn.Pool.WrittenOff] at that time
	parked     []*batch
	reserved   int64 // for the replies of writes that are under way; see window.go
	grown      bool  // a write has got a large reply in this turn
}

// batchValues returns the most bytes of the values that one batch of writes returns. A batch counts
// each value with MaxValueBytes, whose default is the least limit, so that pops share it at every --max-memory.
func batchValues(o *config.Options) int64 {
	return max(maxHeld, int64(maxHeld/o.MaxValueBytes)*int64(o.ValueLimit(release.Current)))
}

// turn renews the allowance and submits parked batches while it lasts. The loop calls
// it before it takes new batches.
func (u *unsentReplies) turn(r *replica.Replica, pool *conn.Pool) {
	total, was := pool.Unsent.Load(), u.congested
	if is := (was || u.grown) && pool.Overflows(); is != was {
		u.congested = is
		r.Congest(is)
		pool.SetCongested(is)
	}
	u.granted = u.limit()
	u.writtenOff = pool.WrittenOff()
	u.allow, u.grown = replica.Allowance{Bytes: int(u.granted - total + u.writtenOff)}, false
	if u.allow.Bytes <= 0 || len(u.parked) == 0 {
		return
	}
	parked := u.parked
	u.parked = nil
	for _, b := range parked {
		b.submit(r)
	}
}

// overdrawn reports whether unsent replies exceed twice the limit. The replies to writes
// cannot be refused, so writes that return values wait in parked then.
func (u *unsentReplies) overdrawn() bool { return int64(u.allow.Bytes)-u.writtenOff <= -u.granted }

var writeLacksMemory = resp.AppendError(nil, verdict.WriteLacksMemory)

// park lets a batch wait for memory. Replies that are stuck may never leave, so a write that waits for them gets an error
// after readPatience, and so do the later writes of its batch.
func (u *unsentReplies) park(b *batch) {
	stuck := b.kind == writes && u.writtenOff > 0 && u.overdrawn()
	if stuck && b.starvedAt == 0 {
		b.starvedAt = b.member.Node.Uptime()
	}
	if !stuck || !b.lostPatience() {
		u.parked = append(u.parked, b)
		return
	}
	b.expand()
	first := &b.usePart(1)[0]
	first.outcome = replica.Done
	first.reply = writeLacksMemory
	b.wake(0)
}

var replyDropped = resp.AppendError(nil, verdict.ReplyDropped)

// admit takes the reply of a write, and returns it or an error. earlier is the size of the replies
// before it in its batch. They leave together, so a congestion cannot make room among them.
func (u *unsentReplies) admit(reply []byte, earlier int) []byte {
	if len(reply) >= conn.FlushBytes && int64(earlier) > max(u.overflow(), u.batch) {
		return replyDropped
	}
	u.grown = u.grown || earlier+len(reply) >= conn.FlushBytes
	return reply
}
