package pipeline

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"diskv/internal/redis/indexdef"
	"diskv/internal/redis/settle"
	"diskv/internal/redis/tracking"
	"diskv/internal/state/audience"
	"diskv/internal/state/clienttag"
	"diskv/internal/state/idlewrite"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/mempool"
	"diskv/server/internal/pubsub"
	"diskv/server/node"
	"diskv/server/route"
)

// batch holds requests of one client that are executed together. They are of one kind, except that writes may carry reads and
// messages (riders.go). A client has only one batch at a time. So a read sees all earlier writes of its connection, and no later ones.
type batch struct {
	client
	log        *recorder
	tracker    *tracking.Tracker // of the client; nil without tracking
	sender     clienttag.Tag     // of its first write, which the encodings leave out
	listens    bool              // the client gets messages, which have their places among the replies
	kind       batchKind         // of the first request
	ordered    bool              // see [origin.Terms]
	counted    bool              // the same
	rewrites   bool              // a part has ended for its cold values
	screened   bool              // the disk was low at its first request
	mixed      bool              // it has had requests of several kinds
	pops       bool              // all its requests are blocking pops; see pops.go
	repeatable bool              // it may take repeats
	view       *route.View       // at its first request
	scratch    *kv.Scratch       // for the checks of repeats; nil: none yet
	// messages is the kind of the publications that its writes carry; 0: none.
	messages batchKind
	batchMemory
	bytes int // size of the commands
	words int // their number of arguments
	held  int // largest possible size of the replies; see maxHeld

	expected   int  // bytes of the probable replies to its reads
	hasRead    bool // usualReply is known
	usualReply int  // the mean size of the replies to the last reads, unless it counts as unsent

	idleKind  idlewrite.Kind // of its first plain write with a trial; 0: none
	refusable bool           // it has had a trial for full memory
	followed  bool           // it has had one of an operation that is [command.Request.Followed]

	call   pubsub.Call   // lasts from its first request with counts of subscribers
	passed bool          // messages may pass it; see Replies.letPushesPass
	done   chan struct{} // capacity 1

	refused int // the last requests, from the first one that the stop of the pipeline refuses

	// Written by the loop.
	wrote      bool // the previous batch had writes
	submitted  int  // the first requests, which are its present part
	replyBytes int  // of that part
	writeBytes int  // the same without the riders
	mostBytes  int  // the highest replyBytes of an earlier part
	allow      replica.Allowance
	timing     node.Timing
	awaited    paxos.Slot // the batch waits at least for this slot
	longBytes  int64      // of its long reads
	window     replyWindow
	starvedAt  time.Duration // uptime since which its large reads lack memory; 0: they do not
	refunds    *refunds      // of the pops of the present part with an unknown result; nil: none
}

// batchMemory is reused by later batches.
type batchMemory struct {
	reqs      []request   // must not move while the loop uses it
	repeats   []repeat    // behind reqs
	commands  []byte      // the encoding of small commands
	replies   []byte      // room for the replies of this member
	run       replica.Run // the present part, without its messages
	riderKeys riderKeys
	results   []settle.Result // of the requests, after a part
	steps     []settle.Step   // for these results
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
	b.expand()
	size := req.Command.Size()
	held := b.charge(req, kind)
	if len(b.reqs) == 0 {
		b.begin(req, kind)
		b.conn.BeginBatch(b.memoryWith(req, size))
	} else if !b.takes(req, kind, size) || b.held+held > maxHeld && !b.counted {
		return false
	} else if grown := b.conn.GrowBatch(b.memoryWith(req, size)); !grown {
		return false
	}
	if kind != b.kind && !b.carries(req, kind) {
		return false
	}
	if kind == writes {
		if joins := b.logExposed(req); !joins {
			return false
		}
	}
	if kind < forwards {
		b.beginCall(req)
	}
	b.counted = b.counted || kind == writes && b.needsCount(req, held)
	b.growRequests(len(b.reqs) + 1)
	b.reqs = append(b.reqs, request{})
	added := &b.reqs[len(b.reqs)-1]
	added.Request = *req
	added.batch = b
	added.kind = kind
	added.given = req.Encoded
	added.trial = req.Write && kind == reads
	if added.trial && b.idleKind == 0 {
		b.idleKind = req.IdleKind
	}
	b.refusable = b.refusable || added.trial && req.Refusable
	b.followed = b.followed || added.trial && req.Followed
	switch {
	case added.trial && b.member.mayLackReplicas():
		doubted := req.Command
		doubted.FewReplicas = true
		added.Encoded = b.encode(&doubted, size)
	case kind < forwards && req.Encoded == nil:
		added.Encoded = b.encode(&req.Command, size)
	}
	if b.kind == writes && added.isRead() {
		b.riderKeys.add(&added.Request, len(b.reqs)-1)
	}
	if kind != b.kind && added.isMessage() {
		b.messages = kind
	}
	added.tracked = b.session.Tracks(&req.Prepared, req.Caching)
	if added.tracked {
		added.keys, added.loose = req.Reads()
	}
	b.mixed = b.mixed || kind != b.kind
	b.tracker = b.session.Tracker
	b.charged(req, size)
	b.held = min(b.held+held, maxHeld)
	b.repeatable = b.repeatable && !b.endsWith(added)
	return true
}

// growRequests makes room for so many requests. Append would round up, beyond the share and beyond keptBatch.
func (b *batch) growRequests(n int) {
	if n > cap(b.reqs) {
		b.reqs = append(make([]request, 0, max(2*len(b.reqs), n)), b.reqs...)
	}
}

// charged counts a command of some size whose memory the connection has paid for.
func (b *batch) charged(req *command.Request, size int) {
	b.bytes += size
	b.words += len(req.Command.Args)
	b.expected += b.probableReply(req)
}

// The memory of a request and of each of its arguments, beside their bytes. For short commands it is most of a batch.
const requestBytes, wordBytes = 768, 64

// memoryWith returns the memory of the batch with a further request of some size.
func (b *batch) memoryWith(req *command.Request, size int) int {
	return mempool.Copies*(b.bytes+size) + max(b.expected+b.probableReply(req), cap(b.replies)) + (b.size()+1)*requestBytes + (b.words+len(req.Command.Args))*wordBytes
}

// probableReply returns the bytes that the reply to a read will probably take without counting as unsent. A crowd may
// send its first reads all at once, so there an unknown reply is a large one.
func (b *batch) probableReply(req *command.Request) int {
	const unknownReply = 8 << 10
	switch {
	case req.Write:
		return 0
	case !b.hasRead && !b.conn.Owns(4*unknownReply):
		return unknownReply
	}
	return b.usualReply
}

// forRequests returns the memory that a batch needs for reusing this one, without the room for replies.
func (m *batchMemory) forRequests() int {
	return max(cap(m.reqs), cap(m.repeats))*requestBytes + cap(m.commands) + m.riderKeys.bytes()
}

// needsCount reports whether the store must count the run of a write, so that it can send the later ones back. held is its charge.
func (b *batch) needsCount(req *command.Request, held int) bool {
	switch {
	case req.Encoded != nil:
		return false
	case held > 0: // the size of its reply then needs no estimate
		return true
	case b.mixed, req.OnlyReads(): // a read may be too costly for the log
		return true
	case b.pops, req.Command.Counts.Has(audience.Refusable): // it may have to wait, or lack a count of subscribers
		return true
	case req.MayPush(): // it may owe elements to blocked clients
		return true
	}
	return req.Grows && b.member.isCache.Load() // it may outrun its evictions
}

// begin prepares an empty batch for its first request.
func (b *batch) begin(req *command.Request, kind batchKind) {
	b.kind = kind
	b.sender = nil
	if kind == writes {
		b.sender = req.Command.Client
	}
	b.listens = b.session.Listens()
	b.view = b.member.Router.View()
	b.ordered = kind == writes && repeatsElsewhere(b.view, b.session.Forwarded)
	b.rewrites = false
	_, b.screened = b.member.Node.LowDisk()
	b.repeatable = b.takesRepeats()
	if b.reqs == nil {
		b.takeSpare()
	}
}

// takeSpare reuses the memory of an earlier batch. A long list of requests counts, however few of them the batch will have.
func (b *batch) takeSpare() {
	spare, ok := spareMemory.Get().(*batchMemory)
	if !ok {
		return
	}
	if grown := b.conn.GrowBatch(spare.forRequests()); !grown {
		return
	}
	b.batchMemory = *spare
	if !b.conn.HasPlenty(cap(b.replies)) {
		b.replies = nil
	}
}

// takes reports whether a request of some size may follow those of the batch, whatever its reply and its kind.
func (b *batch) takes(req *command.Request, kind batchKind, size int) bool {
	switch {
	case len(b.reqs) >= maxBatch || b.bytes+size > maxBatchBytes || b.endsWith(&b.reqs[len(b.reqs)-1]):
		return false
	case kind != b.kind:
		return true // see carries
	case (b.ordered || b.counted || b.mixed) && req.Encoded != nil:
		return false // the terms of the run would cost a copy of it
	case kind == writes && len(req.Command.Client) == 0 && len(b.sender) > 0:
		return false // it would get the client of the run
	}
	return b.messages == 0 || !req.MayPublish() // its messages would overtake those of the batch
}

// charge returns the largest possible reply to a request as far as it counts toward maxHeld.
func (b *batch) charge(req *command.Request, kind batchKind) int {
	if kind != writes && kind != forwards {
		return 0
	}
	return min(req.Values*b.member.Options.MaxValueBytes, maxHeld)
}

// encode returns the encoding of a command with about that size, without the client of the run. A small one is valid until the
// batch is reset.
func (b *batch) encode(cmd *kv.Command, size int) (encoded []byte) {
	client := cmd.Client
	if bytes.Equal(client, b.sender) {
		cmd.Client = nil
	}
	if size > keptCommands {
		encoded = cmd.Append(make([]byte, 0, cmd.Size()))
	} else {
		b.makeRoom(size)
		start := len(b.commands)
		b.commands = cmd.Append(b.commands)
		encoded = b.commands[start:]
	}
	cmd.Client = client
	return encoded
}

// makeRoom makes room for a small encoding. The earlier requests keep the old array, so append would leave five times their bytes.
func (b *batch) makeRoom(size int) {
	if size > cap(b.commands)-len(b.commands) {
		b.commands = make([]byte, 0, max(2*cap(b.commands), size))
	}
}

// endsWith reports whether no request may follow one in the batch.
func (b *batch) endsWith(last *request) bool {
	if !b.counted && last.kind == writes && last.Command.Counts.Has(audience.Refusable) {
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
	b.endLongReads()
	b.endCall()
	clear(b.reqs)
	b.clearSteps()
	b.dropRepeats()
	b.endRepeats()
	b.view = nil
	// The next batch probably needs as much room as this one.
	most := max(b.mostBytes, b.replyBytes)
	if need := most + most/8 + 128; b.kind <= writes && need > cap(b.replies) && need <= maxRoom {
		if room := min(max(need, 2*cap(b.replies)), maxRoom); b.conn.HasPlenty(room) {
			b.replies = make([]byte, 0, room)
		}
	}
	b.reqs = b.reqs[:0]
	b.commands = b.commands[:0]
	b.bytes = 0
	b.words = 0
	b.expected = 0
	b.conn.EndBatch()
	b.held = 0
	b.idleKind = 0
	b.refusable = false
	b.followed = false
	b.submitted = 0
	b.mostBytes, b.replyBytes = 0, 0
	b.ordered, b.counted, b.mixed = false, false, false
	b.pops = false
	b.messages = 0
	b.refused = 0
	b.riderKeys.reset()
	b.window.requests = 0
	b.starvedAt = 0
	b.allow.Room = nil
	large := max(cap(b.reqs), cap(b.repeats)) > keptBatch || cap(b.commands) > keptCommands || cap(b.replies) > keptReplies
	if large || !b.conn.Owns(b.forRequests()+cap(b.replies)) {
		spareMemory.Put(new(b.batchMemory))
		b.batchMemory = batchMemory{}
	}
}

// maxHeld bounds the replies to commands that cannot be executed in parts, unlike
// reads. These are forwarded commands, and writes that the store does not count. Each
// counts with its largest possible reply.
const maxHeld = 64 << 20

// drop removes the answered requests. The others are submitted again.
func (b *batch) drop(answered int) {
	b.endLongReads() // one that has not run begins again with its request
	b.expand()
	b.endRepeats()
	b.reqs = slices.Delete(b.reqs, 0, answered)
	b.submitted = 0
	b.refused = 0
	if len(b.reqs) > 0 {
		b.kind = b.reqs[0].kind
	}
}
