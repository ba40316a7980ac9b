package main

import (
	"strconv"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
	"diskv/kv"
)

// recordRevocations settles the operations of a proxy: reads, writes, numbers that were never used, and pops whose worker has left.
func recordRevocations(r *recorder) {
	r.stamp.Owner = kv.OwnedByUser
	id := r.newSession(0)
	r.once(id, 1, ":1", "INCR n")
	r.once(id, 1, "$4", "DISKV.REVOKE")
	r.once(id, 2, ":0", "DISKV.REVOKE")
	r.once(id, 2, "-"+kv.CodeStaleSeq, "INCR n")
	r.do("RPUSH l first second third")
	r.do("ZADD z 0.5 a 2 b")
	for _, line := range []string{"LRANGE l 0 -1", "BLPOP l 0", "BLMPOP 0 1 l RIGHT COUNT 2", "BZPOPMIN z 0"} {
		id := r.newSession(0)
		r.once(id, 1, "*", line)
		r.image()
		r.once(id, 1, "", "DISKV.REVOKE REFUND")
		r.once(id, 1, "", "DISKV.REVOKE REFUND")
	}

	r.stamp.Owner = kv.OwnedByProxy
	r.do("RPUSH held a-job-whose-reply-the-proxy-renews a-job-that-is-too-long-for-a-small-reply another-job-whose-reply-must-be-held")
	for _, option := range []string{"RENEW", "ACK", "REFUND"} {
		id := r.newSession(0)
		r.once(id, 1, "*", "BLPOP held 0")
		r.image()
		r.do("DISKV.REVOKE " + option + " " + id.String() + ":1")
		r.once(id, 1, "", "DISKV.REVOKE")
	}

	r.do("SADD members a b c")
	for _, line := range []string{"LPOP l 1", "LMPOP 1 l RIGHT", "ZPOPMAX z", "SPOP members 2"} {
		id := r.newSession(0)
		r.once(id, 1, "", line)
		r.image()
		r.once(id, 1, ":1", "DISKV.REVOKE REFUND")
	}
	recordFailedRevocations(r)
}

// recordFailedRevocations logs malformed revocations, a refund to a key of another type, and a read whose reply full memory does not keep.
func recordFailedRevocations(r *recorder) {
	r.expect("-ERR", "DISKV.REVOKE")
	r.expect("-ERR", "DISKV.REVOKE OTHER")
	r.expect(":0", "DISKV.REVOKE REFUND unknown:1")

	id := r.newSession(0)
	r.do("RPUSH replaced job")
	r.once(id, 1, "$3", "LPOP replaced")
	r.do("SET replaced", text(100))
	r.once(id, 1, "-WRONGTYPE", "DISKV.REVOKE REFUND")

	r.next.MemoryLimit = 1
	r.once(id, 2, "$100", "GET replaced")
	r.once(id, 2, "-"+kv.CodeReplyNotKept, "GET replaced")
}

// recordRounds logs operations that share a session, with a gap, a revocation and an early receipt.
func recordRounds(r *recorder) {
	const first, next = relay.FirstShared, relay.FirstShared + relay.RoundSize
	r.do("SET page", text(100))
	r.stamp.Owner = kv.OwnedByProxy
	id := r.newSession(0)
	r.once(id, first, ":1", "INCR n")
	r.once(id, first+2, "$100", "GETEX page")
	r.once(id, first+4, ":0", "DISKV.REVOKE")
	r.image()
	r.once(id, first+3, "-"+kv.CodeStaleSeq, "INCR n")
	r.once(id, first+2, "$", "DISKV.REVOKE")
	r.once(id, first+1, ":0", "DISKV.REVOKE")
	r.once(id, first, ":1", "INCR n")

	r.once(id, next, ":2", "INCR n")
	r.do("DISKV.REVOKE ACK " + id.String() + ":" + strconv.Itoa(next+1))
	r.once(id, next+1, ":3", "INCR n")
	r.image()
	r.once(id, next, "-"+kv.CodeStaleSeq, "DISKV.REVOKE")
}

// recordHeldReplies fills the share of the replies that no proxy has acknowledged, until those of a dead proxy give way.
func recordHeldReplies(r *recorder) {
	r.do("SETRANGE large 600000 a")
	r.next.MemoryLimit = 16 << 20 // the large replies get 1 MiB
	r.stamp.Owner = kv.OwnedByProxy
	dead, alive, waiting := r.newSession(0), r.newSession(0), r.newSession(0)
	r.once(dead, 1, "$", "GETEX large")
	r.once(alive, 1, "$", "GETEX large")
	for _, wait := range []time.Duration{49 * time.Second, time.Second, 9 * time.Second, time.Second} {
		r.pass(wait)
		r.once(waiting, 1, "-"+verdict.CannotHold, "GETEX large")
		r.expect(":0", "DISKV.REVOKE RENEW "+alive.String()+":1")
		r.image()
	}
	r.once(waiting, 1, "$", "GETEX large")
	r.once(alive, 1, "$", "GETEX large")
	r.once(dead, 1, "-"+kv.CodeReplyNotKept, "GETEX large")

	// A reply that is too large for any share undoes only a script that has changed a key.
	const copies = `local v = redis.call('get', 'large') return {v, v, v, v, v}" 0`
	r.next.MemoryLimit = 0
	r.do("SETRANGE large 7000000 a")
	r.once(r.newSession(0), 1, "*5", `EVAL "`+copies)
	r.once(r.newSession(0), 1, "-"+verdict.TooLargeToHold, `EVAL "redis.call('incr', 'n') `+copies)
	r.expect("_", "GET n")
}

// recordMemberReplies fills the share of the large replies in the sessions of members. Then they keep only those of pops.
func recordMemberReplies(r *recorder) {
	r.do("SETRANGE large 1000000 a")
	r.do("RPUSH jobs", text(kv.MaxSessionReply))
	r.next.MemoryLimit = 16 << 20
	r.stamp.Owner = kv.OwnedByMembers
	var id kv.SessionID
	for range 8 {
		id = r.newSession(0)
		r.once(id, 1, "$", "GETEX large")
	}
	r.once(id, 1, "-"+kv.CodeReplyNotKept, "GETEX large")
	for range 2 {
		r.once(id, 2, "$", "LPOP jobs")
	}
}
