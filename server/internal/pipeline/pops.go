package pipeline

import (
	"slices"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
)

// A worker may fetch its jobs with a pipeline of BLPOP. As blocking calls, these would cost an fsync each. So once a pop has
// had its reply without waiting, the pops directly behind it join a batch like plain writes. If one of them finds nothing,
// the store sends back the rest. That pop then becomes a blocking call, and the others take their way again.
//
// Invariants:
//  1. A batch of pops has no other request, and ends before any other command is handled.
//  2. Only a blocking call forwards a pop, or answers it with null.
//  3. As with a blocking call, elements that reach no client return to their keys.

// maxPops bounds a batch of pops, because each wait in its middle logs the rest once more.
const maxPops = 128

// isPop reports whether a request is a blocking write outside a session.
func isPop(req *command.Request) bool {
	return req.Write && req.Blocks() && !req.Command.Session.IsValid()
}

// continuesPops reports whether a command is a pop that meets no earlier obstacle.
func (p *Pipeline) continuesPops(cmd *command.Command) bool {
	return p.check(cmd, none) == mayBlock && isPop(&cmd.Request)
}

// endPops finishes the batch, whatever its kind. The next pop is a blocking call.
func (e *executor) endPops() {
	e.finishBatch()
	e.popping = false
}

// popOrBlock adds a command that may wait to a batch of pops, or else answers it.
func (e *executor) popOrBlock(req *command.Request) {
	for e.popping && e.mayBatchPop(req) {
		e.batch.pops = true
		if len(e.batch.reqs) < maxPops && e.add(req, writes) {
			return
		}
		e.finishBatch()
	}
	atOnce := e.block(req)
	e.popping = atOnce && isPop(req)
}

// mayBatchPop reports whether a pop meets no obstacle on its way to this member's log.
func (e *executor) mayBatchPop(req *command.Request) bool {
	view := e.member.Router.View()
	switch {
	case view.Level < release.CountedReplies || e.session.Forwarded || e.session.Relay:
		return false
	case req.Command.Size() > conn.FlushBytes || e.stalled && e.conn.Gone():
		return false
	}
	found, _ := e.check(req, view.Locate(&req.Prepared), none)
	return found == none
}

// popAgain is popOrBlock for a request from an earlier batch. first means that it has ended that batch.
func (e *executor) popAgain(req *command.Request, first bool) {
	req.Command.Follows = false
	req.Command.OpensCount = false
	req.Command.Counted = false
	req.Command.ReplyBound = 0
	req.Begun = e.conn.Now() // waiting is no latency
	e.popping = e.popping && !first
	e.popOrBlock(req)
}

// mustWait reports whether the pop of a batch has taken nothing, and needs a blocking call.
func mustWait(reply replica.Reply) bool {
	if reply.Outcome != replica.Done {
		return reply.Outcome == replica.NotLeader
	}
	return len(reply.Data) > 0 && kv.StillWaits(reply.Data) || wrongShard(reply.Data)
}

// lostPops is [blockingCall.lostClient] for a finished batch of pops.
func (e *executor) lostPops() bool {
	late := e.stalled || e.member.Node.Uptime()-e.batch.reqs[0].Begun >= lateAfter
	return e.killed() || late && e.conn.Gone()
}

// refundPops puts back the elements of a finished batch of pops, in their former order, and ends the connection.
func (e *executor) refundPops() {
	var refunds []func()
	for i := range e.batch.reqs {
		if req := &e.batch.reqs[i]; req.executed() {
			refunds = append(refunds, req.orphan().refund(req.reply))
		}
	}
	e.member.Pool.Go(func() {
		for _, refund := range slices.Backward(refunds) {
			refund()
		}
	})
	e.conn.Quit()
}

// orphanedPop is a pop whose client gets no elements. It outlasts its batch.
type orphanedPop struct {
	client
	db   uint8
	wait kv.Wait // its keys are no longer valid
}

func (req *request) orphan() *orphanedPop {
	return &orphanedPop{client: req.batch.client, db: req.Command.DB, wait: req.Wait()}
}

// refund returns a function that puts back the elements of a reply. That function may take long, and does not need the reply.
func (o *orphanedPop) refund(reply []byte) func() {
	args := refundOf(&o.wait, reply)
	return func() { o.putBack(o.db, args) }
}

// AfterUnknown returns the token for a reply that comes after the outcome Unknown, or nil. The replica calls it.
func (req *request) AfterUnknown() any {
	if !req.batch.pops {
		return nil
	}
	return req.orphan()
}

// Finish takes that reply.
func (o *orphanedPop) Finish(reply replica.Reply) {
	if reply.Outcome == replica.Done {
		go o.refund(reply.Data)() // the pool may be stopping
	}
}
