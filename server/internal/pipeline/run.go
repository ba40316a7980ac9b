package pipeline

import (
	"slices"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/conn"
	"diskv/server/node"
)

// The replica gets a batch in parts, each as one [replica.Run]. Most batches have one part. The event loop runs this file.

// maxReplies bounds the replies to the reads that are executed together; only the last
// reply may exceed it. The other reads of the batch follow after these replies have
// been sent.
const maxReplies = 4 << 20

// submit passes the next part of the batch to the replica. The requests behind it are Deferred.
func (b *batch) submit(r *replica.Replica) {
	b.mostBytes = max(b.mostBytes, b.replyBytes)
	b.replyBytes, b.writeBytes = 0, 0
	b.conn.CloseIfGivenUp(b.hasOperations())
	if b.killed() { // while the batch was on its way, or parked
		b.expand()
		b.usePart(0)
		b.wake(0)
		return
	}
	unsent := &b.member.unsent
	if b.kind == writes && b.held > 0 && unsent.overdrawn() || b.awaitsMemory() || b.starves() {
		unsent.park(b)
		return
	}
	afterWrite := b.wrote && b.kind == reads
	b.wrote = b.kind == writes
	if afterWrite && b.member.owesEviction(r) {
		b.member.holdReads(r, b)
		return
	}
	b.allow = replica.Allowance{Bytes: maxReplies, Shared: &unsent.allow, Long: true, Room: b.replies, Local: true, AllKeys: b.tracker != nil, Tentative: true}
	b.allow.Refusals = b.refusable
	b.allow.Redirects = !b.member.Router.View().Forwards
	b.timing, b.awaited = b.member.Node.BeginTiming(), r.Commit()
	part := b.usePart(b.nextPart(r))
	if b.kind == writes {
		b.awaited++
		b.restamp(part)
		b.openWindow(part)
		b.fillRun(r, part)
		r.SubmitRun(b, &b.run)
		return
	}
	if b.starvedAt != 0 || !b.out.FitsReads(0) {
		b.allow.Bytes = conn.FlushBytes // admitRead would drop the further replies
	}
	b.fillRun(r, part)
	r.ReadRun(b, &b.run)
}

// usePart makes the first requests the present part, and returns them. It clears the results of an earlier part.
func (b *batch) usePart(n int) []request {
	b.submitted = n
	b.refunds = nil
	for i := range b.reqs {
		req := &b.reqs[i]
		req.outcome, req.reply = 0, nil
		req.recorded = false
		req.follows = 0
		req.ranAt = 0
		if i >= n {
			req.outcome = replica.Deferred
		}
	}
	return b.reqs[:n]
}

// fillRun makes the requests of a part the steps of the run.
func (b *batch) fillRun(r *replica.Replica, part []request) {
	b.clearSteps()
	run := &b.run
	run.Allow = &b.allow
	run.Terms.Client = b.sender
	run.Terms.Ordered = b.ordered
	if part[len(part)-1].Behind > 0 {
		run.Before = func(t replica.Token) {
			if req, ok := t.(*request); ok {
				req.ranAt = node.StoreOf(r).Date()
			}
		}
	}
	run.Steps = slices.Grow(run.Steps, len(part)+len(b.repeats))
	for i := range part {
		if req := &part[i]; req.isMessage() {
			req.outcome = replica.Deferred
		} else {
			run.Steps = append(run.Steps, replica.Step{Command: req.Encoded, Token: req, Way: b.wayOf(req)})
		}
	}
	for i := range b.repeats {
		r := &b.repeats[i]
		run.Steps = append(run.Steps, replica.Step{Command: r.encoded, Token: r, Way: b.wayOf(r.request)})
	}
}

func (b *batch) clearSteps() {
	clear(b.run.Steps)
	b.run.Steps = b.run.Steps[:0]
	b.run.Before = nil
}

// wayOf returns the way of a request in the present part.
func (b *batch) wayOf(req *request) replica.Way {
	switch {
	case b.kind == staleReads:
		return replica.Stale
	case b.kind == reads && b.readsHere(req.Keyed):
		return replica.Here
	case b.kind == reads:
		return replica.AtLeader
	case req.isLogged():
		return replica.Logged
	}
	return replica.Rides
}

// readsHere reports whether a follower answers a linearizable read. A client that gets redirects for its keys has no use for
// such an answer, which may wait for an election.
func (c *client) readsHere(keyed bool) bool {
	s := c.session
	return s.Forwards() || !s.Forwarded && !s.Native && (!keyed || s.State.ReadOnly)
}

// Finish takes the outcome of the run, and resumes the client.
func (b *batch) Finish(last replica.Reply) {
	b.run.End(last)
	if len(b.repeats) > 0 && !b.hasPlainReplies() {
		b.expand()
	}
	var slot paxos.Slot
	steps := b.run.Steps
	for i := range b.submitted {
		if req := &b.reqs[i]; !req.isMessage() {
			req.finish(&steps[0])
			slot = max(slot, steps[0].Slot)
			steps = steps[1:]
		}
	}
	for i := range steps {
		b.replyBytes += len(steps[i].Reply)
	}
	b.wake(slot)
}

// wake gives the batch back to the client. slot is that of its last write, if any.
func (b *batch) wake(slot paxos.Slot) {
	b.member.Node.EndTiming(&b.timing, max(b.awaited, slot))
	b.closeWindow()
	if b.kind <= staleReads && b.submitted > 0 {
		b.hasRead = true
		b.usualReply = b.replyBytes / (b.submitted + len(b.repeats))
		if b.usualReply >= conn.FlushBytes {
			b.usualReply = 0
		}
	}
	if b.replyBytes >= conn.FlushBytes {
		b.out.SetUnsent(b.replyBytes)
	}
	if b.conn.Submitted() {
		b.conn.BatchDone()
	} else {
		b.done <- struct{}{}
	}
}
