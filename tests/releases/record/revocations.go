package main

import "diskv/kv"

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
}
