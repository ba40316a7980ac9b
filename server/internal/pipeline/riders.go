package pipeline

import (
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/node"
)

// A client that shares one connection among many callers alternates between reads and writes. If each read ended the
// batch of writes, each switch would cost an fsync. So a batch of writes also takes reads and messages. The replica runs such a read, a
// rider, directly before the next write. The client's goroutine publishes the messages when the writes before them have their outcome.
//
// Invariants:
//  1. No write of its batch may remove data from a key of a rider. Such a read goes through the log instead (exposed_reads.go).
//  2. Reads behind the last write are no riders. They are the next part of the batch, and run as queries.
//  3. The store counts all writes behind the first read or message. So it can send them back behind a logged read.
//  4. A rider with a view never waits for its client. So no shortage of views ends a connection with the replies of writes.
//
// Package settle decides whether the reply of a rider counts, and whether it may run again.

// errRiderLost invites no retry, because a library would repeat the writes too.
var errRiderLost = resp.AppendError(nil, verdict.RiderLost)

// carries reports whether the batch is one of writes that takes a read or a publication.
func (b *batch) carries(req *command.Request, kind batchKind) bool {
	switch {
	case b.kind != writes || b.session.Forwarded || b.member.Monitors.Any():
		return false
	case kind == publications || kind == shardPublications: // a subscriber gets its own message between the replies
		return !b.session.Subscribed() && (b.messages == 0 || b.messages == kind)
	case kind != reads && kind != staleReads:
		return false
	case !b.ordered && b.session.Forwards() && b.member.Router.View().Sharded():
		return false // nothing would stop the later writes if it missed its shard
	}
	rides, _ := req.MayRide()
	return rides
}

// isLogged reports whether a request goes through the log, if a part of writes has it.
func (req *request) isLogged() bool { return req.kind == writes || req.entry != nil }

// isRider reports whether a request rides, if a part of writes has it.
func (req *request) isRider() bool { return req.isRead() && req.entry == nil }

// logEntry returns the place of a logged request's encoding.
func (req *request) logEntry() *[]byte {
	if req.kind == writes {
		return &req.Encoded
	}
	return &req.entry
}

// isRead reports whether a request is a query, or a trial.
func (req *request) isRead() bool { return req.kind == reads || req.kind == staleReads }

func (req *request) isMessage() bool {
	return req.kind == publications || req.kind == shardPublications
}

// nextPart returns the number of requests that the replica gets together. It runs on the event loop.
func (b *batch) nextPart(r *replica.Replica) (n int) {
	most := len(b.reqs) - b.refused
	if b.kind == writes {
		most = b.limitCold(r, b.window.limit(most))
	}
	if !b.mixed {
		return most
	}
	for n < most && b.reqs[n].kind == b.kind {
		n++
	}
	if b.kind != writes || b.member.unsent.allow.Bytes <= 0 || b.member.owesEviction(r) {
		return n // as queries, the reads can wait for memory or for the eviction
	}
	if _, low := b.member.Node.LowDisk(); low {
		return n // a long reply could not be staged
	}
	places := b.member.offeredPlaces()
	for i := n; i < most; i++ {
		req := &b.reqs[i]
		if req.isRider() {
			places--
		}
		if places < 0 {
			break
		}
		if req.isMessage() && node.StoreOf(r).Settings().Events != 0 {
			break // the events of later writes would overtake it
		}
		if req.kind == writes {
			n = i + 1
		}
	}
	return n
}

// submitWrites passes a part that begins and ends with a write to the replica.
func (b *batch) submitWrites(r *replica.Replica, part []request) {
	b.replica = r
	firstRider := 0
	for i := range part {
		req := &part[i]
		switch {
		case req.isMessage():
			req.outcome = replica.Deferred
		case req.isLogged():
			req.index, req.nextRider = i, firstRider
			firstRider = i + 1
			b.left++
			if i == 0 {
				r.Submit(req, req.Encoded)
			} else {
				r.SubmitNext(req, *req.logEntry())
			}
		}
	}
}

// NextRider takes the next rider before a logged request. The replica calls it.
func (req *request) NextRider() (t replica.Token, query []byte, allow *replica.Allowance) {
	b := req.batch
	if req.Behind > 0 {
		req.ranAt = node.StoreOf(b.replica).Date()
	}
	for req.nextRider < req.index && !b.killed() {
		read := &b.reqs[req.nextRider]
		req.nextRider++
		read.ranAt = req.ranAt
		if read.isRead() && read.outcome == 0 {
			return read, read.Encoded, &b.allow
		}
	}
	return nil, nil, nil
}

// riderReaderBytes is the memory of a rider's long read beside its view. Only one read of a batch has buffers at a time.
const riderReaderBytes = 512

// Rode stores the result of a rider. The replica calls it.
func (req *request) Rode(reply []byte, long replica.LongRead) {
	b := req.batch
	req.outcome, req.timing = replica.Done, &b.timing
	if long != nil {
		b.beginLongRead(req, long.(*kv.LongRead), riderReaderBytes)
		return
	}
	req.reply = reply
	b.replyBytes += len(reply)
}

// passRidersOn gives the riders of a request that was refused before the log to the next logged one.
func (req *request) passRidersOn() {
	later := req.batch.reqs[req.index+1 : req.batch.submitted]
	for i := range later {
		if later[i].isLogged() {
			later[i].nextRider = req.nextRider
			return
		}
	}
}
