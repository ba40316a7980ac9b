package pipeline

import (
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/replica"
	"diskv/server/internal/conn"
)

// The member does not disconnect a client that it owes the reply of a write, so it cannot take back the memory of that client's
// reads either. Such reads must not get it in the first place. The size of a reply is known only when its read has run. But no later
// write of the pipeline has run by then, so the member drops a reply that does not fit, and repeats the read when there is memory.

// readPatience is the time for which such a read waits for other clients. They may never read.
const readPatience = 10 * time.Second

var errReadLacksMemory = resp.AppendError(nil, verdict.ReadLacksMemory)

// admitRead takes the reply to an executed query, and returns it, a deferral or an error. It runs on the event loop.
func (b *batch) admitRead(reply replica.Reply) replica.Reply {
	size, long := len(reply.Data), reply.Data == nil && b.allow.Begun != nil
	if long {
		size = replica.LongReadBytes
	}
	large := size >= conn.FlushBytes
	if b.replyBytes+size < conn.FlushBytes || b.out.FitsReads(b.replyBytes) {
		if large {
			b.starvedAt = 0
		}
		return reply
	}
	if long {
		b.allow.Begun.Close()
		b.allow.Begun = nil
	}
	if large && b.starvedAt == 0 {
		b.starvedAt = b.member.Node.Uptime()
	}
	if large && b.lostPatience() {
		reply.Data = errReadLacksMemory
	} else {
		reply.Outcome, reply.Data = replica.Deferred, nil
	}
	return reply
}

// starves reports whether the next part has a large read that must still wait for memory.
func (b *batch) starves() bool {
	return b.starvedAt != 0 && b.kind != writes && !b.lostPatience() && !b.out.FitsReads(0)
}

func (b *batch) lostPatience() bool { return b.member.Node.Uptime()-b.starvedAt >= readPatience }
