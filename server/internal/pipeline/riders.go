package pipeline

import (
	"diskv/internal/redis/resp"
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
//  1. A rider's reply counts only if all earlier requests have run before it. Otherwise the rider runs again.
//  2. A rider runs again only if no later write may have run. Otherwise it gets an error.
//  3. Reads behind the last write are no riders. They are the next part of the batch, and run as queries.
//  4. A rider with a view never waits for its client. So no shortage of views ends a connection with the replies of writes.

// errRiderLost invites no retry, because a library would repeat the writes too.
var errRiderLost = resp.AppendError(nil, riderLost)

const riderLost = "ERR this read was not executed, but a later write of its pipeline may have been, " +
	"so the state that it should show is gone: send the read again"

// maxWideRiders bounds the riders of a batch that may need a view of all keys, which takes 256 KiB for each database.
const maxWideRiders = 8

// carries reports whether the batch is one of writes that takes a read or a publication. wide means that it counts toward maxWideRiders.
func (b *batch) carries(req *command.Request, kind batchKind) (carried, wide bool) {
	switch {
	case b.kind != writes || b.session.Forwarded || b.member.Monitors.Any():
		return false, false
	case kind == publications || kind == shardPublications: // a subscriber gets its own message between the replies
		return !b.session.Subscribed() && (b.messages == 0 || b.messages == kind), false
	case kind != reads && kind != staleReads:
		return false, false
	case !b.ordered && b.session.Forwards() && b.member.Router.View().Sharded():
		return false, false // nothing would stop the later writes if it missed its shard
	}
	rides, narrow := req.MayRide()
	return rides && (narrow || b.wideRiders < maxWideRiders), !narrow
}

// isRead reports whether a request is a query, or a trial.
func (req *request) isRead() bool { return req.kind == reads || req.kind == staleReads }

func (req *request) isMessage() bool {
	return req.kind == publications || req.kind == shardPublications
}

// nextPart returns the number of requests that the replica gets together. It runs on the event loop.
func (b *batch) nextPart(r *replica.Replica) (n int) {
	most := len(b.reqs)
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
	places := b.member.places.offer()
	for i := n; i < most; i++ {
		req := &b.reqs[i]
		if req.isRead() {
			places--
		}
		if places < 0 {
			break
		}
		if req.isMessage() && node.StoreOf(r).NotifiesKeyspace() {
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
		case req.kind == writes:
			req.index, req.nextRider = i, firstRider
			firstRider = i + 1
			b.left++
			if i == 0 {
				r.Submit(req, req.Encoded)
			} else {
				r.SubmitNext(req, req.Encoded)
			}
		case req.guard != nil:
			b.left++
			r.SubmitNext(guardToken{b}, req.guard)
		}
	}
}

// NextRider takes the next read before a write. The replica calls it.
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

// passRidersOn gives the riders of a write that was refused before the log to the next write.
func (req *request) passRidersOn() {
	later := req.batch.reqs[req.index+1 : req.batch.submitted]
	for i := range later {
		if later[i].kind == writes {
			later[i].nextRider = req.nextRider
			return
		}
	}
}

// A member forwards a read that has missed its shard, and the later writes must not overtake it. But the other members do not see
// a rider, and would execute them. So where [batch.ordered] holds, each rider has a guard in the log: a command on its key that
// the store always refuses. If that misses the shard, it stops the later writes as a write does.

// guardToken is the token of a guard. Its reply adds nothing to those of its rider and of the later writes.
type guardToken struct{ batch *batch }

func (g guardToken) Finish(reply replica.Reply) { g.batch.finishOne(reply.Slot) }

var guardName = []byte("DISKV.WATCH")

// encodeGuard returns the guard of a rider that joins the batch.
func (b *batch) encodeGuard(req *command.Request) []byte {
	guard := kv.Command{Args: [][]byte{guardName, req.Key}, Follows: true, Counted: b.counted, Client: b.reqs[0].Command.Client}
	return b.encode(&guard, guard.Size())
}

// reviewRiders gives an outcome to each rider of a finished part that has none, or whose reply does not count.
func (b *batch) reviewRiders() {
	if !b.mixed || b.kind != writes {
		return
	}
	part, forwards := b.reqs[:b.submitted], b.session.Forwards()
	repeats := false // an earlier request
	for i := range part {
		req := &part[i]
		if repeats && req.isRead() {
			b.endLongRead(req)
			req.outcome, req.reply, req.recorded = 0, nil, false
		}
		repeats = repeats || req.kind == writes && (req.outcome == replica.Deferred || req.lacksCounts()) || forwards && wrongShard(req.reply)
	}
	var next *request // write
	overtaken := false
	for i := len(part) - 1; i >= 0; i-- {
		switch req := &part[i]; {
		case req.kind == writes:
			next, overtaken = req, overtaken || req.mayHaveRun()
		case req.isMessage():
		case overtaken && (req.outcome == 0 || invitesRetry(req.reply) || forwards && wrongShard(req.reply)):
			req.outcome, req.reply = replica.Done, errRiderLost
		case req.outcome != 0:
		case next.undone():
			req.outcome, req.reply = next.outcome, next.reply
		default:
			req.outcome = replica.Deferred
		}
	}
}

// mayHaveRun reports whether a finished write may have had an effect.
func (req *request) mayHaveRun() bool {
	return !req.undone() && req.outcome != replica.Deferred && !req.refusedBeforeLog()
}

func (req *request) refusedBeforeLog() bool { return req.outcome == replica.Done && req.slot == 0 }
