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
//  3. The store counts a run with a write behind a read or a message. So it can end the run at a logged read.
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
func (req *request) isLogged() bool { return req.kind == writes || req.exposed }

// isRider reports whether a request rides, if a part of writes has it.
func (req *request) isRider() bool { return req.isRead() && !req.exposed }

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

// riderReaderBytes is the memory of a rider's long read beside its view. Only one read of a batch has buffers at a time.
const riderReaderBytes = 512

// RidesOnView takes the long read of a rider. The replica calls it.
func (req *request) RidesOnView(long replica.LongRead) {
	req.batch.beginLongRead(req, long.(*kv.LongRead), riderReaderBytes)
}
