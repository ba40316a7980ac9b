package pipeline

import (
	"sync"

	"diskv/internal/audience"
	"diskv/internal/indexdef"
	"diskv/internal/tracking"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/node"
)

// batch holds requests of one client and of one kind, which are executed together. A
// client has only one batch at a time. So a read sees all earlier writes of its
// connection, and no later ones.
type batch struct {
	client
	log     *recorder
	tracker *tracking.Tracker // of the client; nil without tracking
	listens bool              // the client gets messages, which have their places among the replies
	kind    batchKind
	ordered bool // its later writes have the mark [kv.Command.Follows]
	batchMemory
	bytes int // size of the commands
	held  int // largest possible size of the replies; see maxHeld

	onlyPops bool // all its commands are in removesItsReply

	passed bool          // messages may pass it; see Replies.letPushesPass
	done   chan struct{} // capacity 1

	// Written by the loop.
	wrote      bool // the previous batch had writes
	left       int  // requests without an outcome
	replyBytes int
	allow      replica.Allowance
	timing     node.Timing
	awaited    paxos.Slot // the batch waits at least for this slot
	long       longRead
}

// batchMemory is reused by later batches.
type batchMemory struct {
	reqs     []request // must not move while the loop uses it
	commands []byte    // the encoding of small commands
	replies  []byte    // room for the replies of this member
}

// spareMemory holds each *batchMemory that is too large for an idle client.
var spareMemory sync.Pool

type batchKind uint8

const (
	reads      batchKind = iota
	staleReads           // from the applied state of this member
	writes
	forwards          // any commands for other members
	publications      // PUBLISH outside the log
	shardPublications // SPUBLISH outside the log
)

const (
	// maxBatch and maxBatchBytes bound the commands in a batch.
	maxBatch      = 1024
	maxBatchBytes = 4 << 20
	// keptBatch is the capacity for requests that a client keeps between two batches.
	keptBatch = 64
	// keptCommands is the same for the bytes of encoded commands, and keptReplies for replies.
	keptCommands = 4 << 10
	keptReplies  = 4 << 10
	// maxRoom bounds the reused memory for replies.
	maxRoom = 1 << 20
)

// add adds a request, and returns false if it needs another batch. An empty batch takes
// any request.
func (b *batch) add(req *command.Request, kind batchKind) bool {
	held, size := 0, req.Command.Size()
	if kind == writes || kind == forwards {
		held = min(req.Values*b.member.Options.MaxValueBytes, maxHeld)
	}
	onlyPops := kind == writes && held > 0 && (len(b.reqs) == 0 || b.onlyPops) && removesItsReply[req.Spec.Name]
	if onlyPops && b.member.unsent.coversData.Load() {
		held /= morePops
	}
	if len(b.reqs) > 0 && (kind != b.kind || len(b.reqs) >= maxBatch || b.bytes+size > maxBatchBytes || b.held+held > maxHeld) {
		return false
	}
	if n := len(b.reqs); n > 0 && b.endsWith(&b.reqs[n-1]) {
		return false
	}
	if len(b.reqs) == 0 {
		b.listens = b.session.Listens()
		b.ordered = kind == writes && repeatsElsewhere(b.member.Router.View(), b.session.Forwarded)
	} else if b.ordered && req.Encoded != nil {
		return false // its encoding lacks the mark
	}
	req.Command.Follows = b.ordered && len(b.reqs) > 0
	if b.reqs == nil {
		if spare, ok := spareMemory.Get().(*batchMemory); ok {
			b.batchMemory = *spare
		}
	}
	b.reqs = append(b.reqs, request{})
	added := &b.reqs[len(b.reqs)-1]
	added.Request = *req
	added.batch = b
	added.given = req.Encoded
	added.trial = req.Write && kind == reads
	switch {
	case added.trial && b.member.mayLackReplicas():
		doubted := req.Command
		doubted.FewReplicas = true
		added.Encoded = b.encode(&doubted, size)
	case kind < forwards && req.Encoded == nil:
		added.Encoded = b.encode(&req.Command, size)
	}
	added.tracked = b.session.Tracks(&req.Prepared, req.Caching)
	if added.tracked {
		added.keys, added.loose = req.Reads()
	}
	b.kind = kind
	b.tracker = b.session.Tracker
	b.bytes += size
	b.held += held
	b.onlyPops = onlyPops
	return true
}

// encode returns the encoding of a command with about that size. A small one is valid until the batch is reset.
func (b *batch) encode(cmd *kv.Command, size int) []byte {
	if size > keptCommands {
		return cmd.Append(make([]byte, 0, cmd.Size()))
	}
	start := len(b.commands)
	b.commands = cmd.Append(b.commands)
	return b.commands[start:]
}

// endsWith reports whether no request may follow one in the batch.
func (b *batch) endsWith(last *request) bool {
	if last.Command.Counts.Has(audience.Refusable) {
		return true // it would overtake the next attempt
	}
	if last.Write && indexdef.IsDrop(last.Spec.Name) {
		return true // it would overtake the deletions
	}
	// The messages of a forwarded command have no moment among the replies.
	return b.listens && b.kind == forwards && b.session.Subscribed() && last.MayPublish() && b.member.inOwnGroup(&last.Prepared)
}

// reset empties the batch.
func (b *batch) reset() {
	b.endLongRead()
	clear(b.reqs)
	// The next batch probably needs as much room as this one.
	if need := b.replyBytes + b.replyBytes/8 + 128; b.kind <= writes && need > cap(b.replies) && need <= maxRoom {
		b.replies = make([]byte, 0, min(max(need, 2*cap(b.replies)), maxRoom))
	}
	b.reqs = b.reqs[:0]
	b.commands = b.commands[:0]
	b.bytes = 0
	b.held = 0
	b.allow.Room = nil
	if cap(b.reqs) > keptBatch || cap(b.commands) > keptCommands || cap(b.replies) > keptReplies {
		spareMemory.Put(new(b.batchMemory))
		b.batchMemory = batchMemory{}
	}
}

// maxReplies bounds the replies to the reads that are executed together; only the last
// reply may exceed it. The other reads of the batch follow after these replies have
// been sent.
const maxReplies = 4 << 20

// maxHeld bounds the replies to commands that cannot be executed in parts, unlike
// reads. These are writes that return values, and forwarded commands. Each counts with
// its largest possible reply.
const maxHeld = 64 << 20

// removesItsReply has the commands whose replies together cannot exceed the data. While that is small, a batch takes
// morePops times as many of them, and a pipeline of pops needs fewer fsyncs. That ends with any other write: after each
// COPY, a GETDEL can return the same data again.
var removesItsReply = map[string]bool{"lpop": true, "rpop": true, "spop": true, "zpopmin": true, "zpopmax": true, "getdel": true}

const morePops = 16

// submit passes the batch to the replica.
func (b *batch) submit(r *replica.Replica) {
	b.left, b.replyBytes = len(b.reqs), 0
	if b.killed() { // while the batch was on its way, or parked
		for i := range b.reqs {
			b.reqs[i].Finish(replica.Reply{Outcome: replica.Deferred})
		}
		return
	}
	unsent := &b.member.unsent
	if b.held > 0 && unsent.overdrawn() {
		unsent.parked = append(unsent.parked, b)
		return
	}
	afterWrite := b.wrote && b.kind == reads
	b.wrote = b.kind == writes
	if afterWrite && b.member.owesEviction(r) {
		b.member.holdReads(r, b)
		return
	}
	b.allow = replica.Allowance{Bytes: maxReplies, Shared: &unsent.allow, Long: true, Room: b.replies, Local: true, AllKeys: b.tracker != nil, Tentative: true}
	b.timing, b.awaited = b.member.Node.BeginTiming(), r.Commit()
	if b.kind == writes {
		b.awaited++
	}
	for i := range b.reqs {
		req := &b.reqs[i]
		req.outcome = 0
		req.recorded = false
		req.follows = 0
		switch {
		case b.kind == writes && i == 0:
			r.Submit(req, req.Encoded)
		case b.kind == writes:
			r.SubmitNext(req, req.Encoded)
		case b.kind == staleReads:
			r.ReadStale(req, req.Encoded, &b.allow)
		default:
			b.query(r, req, req.Encoded, &b.allow)
		}
	}
}

// query passes a linearizable read to the replica. A client that gets redirects has no use for
// a follower's answer, which may wait for an election.
func (c *client) query(r *replica.Replica, t replica.Token, q []byte, allow *replica.Allowance) {
	if c.session.Forwards() {
		r.ReadHere(t, q, allow)
	} else {
		r.ReadWithin(t, q, allow)
	}
}
