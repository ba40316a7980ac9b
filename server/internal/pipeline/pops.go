package pipeline

import (
	"slices"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/mempool"
)

// A worker may fetch its jobs with a pipeline of BLPOP. As blocking calls, these would cost an fsync each. So once a pop has
// had its reply without waiting, the pops directly behind it join a batch like plain writes. If one of them finds nothing,
// the store sends back the rest. That pop then becomes a blocking call, and the others take their way again.
//
// Invariants:
//  1. A batch of pops has no other request, and ends before any other command is handled.
//  2. Only a blocking call forwards a pop, or answers it with null.
//  3. As with a blocking call, elements return to their keys if the client has left before their replies are in its output.
//  4. A part takes no further element once its replies have leastBound bytes, and the next part waits until the socket has them.
//     So a client that reads slowly and loses its connection loses no more elements than with blocking calls.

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
	for {
		if added := e.addPop(req); added {
			return
		}
		if !e.batch.pops {
			break
		}
		e.finishBatch()
		if resumed := e.awaitTurn(req); !resumed { // a pop of that batch may have waited
			return
		}
	}
	atOnce := e.block(req)
	e.popping = atOnce && isPop(req)
	if isPop(req) {
		e.sendElements()
	}
}

// addPop adds a request to the batch of pops, if it may join that.
func (e *executor) addPop(req *command.Request) (added bool) {
	b := &e.batch
	if !e.popping || len(b.reqs) >= maxPops || !e.mayBatchPop(req) {
		return false
	}
	b.pops = true
	return e.add(req, writes)
}

// popBytes returns the memory of a request that has been read.
func popBytes(req *command.Request) int64 {
	return int64(requestBytes + req.Command.Size() + len(req.Command.Args)*wordBytes)
}

// executeRest is executeAgain, and counts the pops among the requests for as long as one of them waits.
func (e *executor) executeRest(reqs []command.Request) {
	var bytes int64
	for i := range reqs {
		if isPop(&reqs[i]) {
			bytes += popBytes(&reqs[i])
		}
	}
	if bytes > 0 {
		e.member.Pool.Memory.Add(mempool.Backlog, bytes)
		defer e.member.Pool.Memory.Add(mempool.Backlog, -bytes)
	}
	e.executeAgain(reqs)
}

// sendElements sends the replies so far. If they waited for the fsync of a later command, CLIENT KILL would lose their elements.
func (e *executor) sendElements() {
	if e.conn.Quitting() {
		return
	}
	if sent := e.replies.flush(); !sent {
		e.conn.Quit()
	}
	e.out.LockWriter()
}

// mayBatchPop reports whether a pop meets no obstacle on its way to this member's log.
func (e *executor) mayBatchPop(req *command.Request) bool {
	view := e.member.Router.View()
	switch {
	case e.session.Forwarded || e.session.Relay:
		return false
	case !e.member.Pool.MayReadAhead(): // the batch stays in memory while one of its pops waits
		return false
	case req.Command.Size() > conn.FlushBytes || e.stalled && e.conn.Gone():
		return false
	}
	found, _ := e.check(req, view.Locate(&req.Prepared), none)
	return found == none
}

// popAgain is popOrBlock for a request from an earlier batch. first means that it has ended that batch.
func (e *executor) popAgain(req *command.Request, first bool) {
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

// refundPops puts back the elements of a finished batch of pops, and ends the connection.
func (e *executor) refundPops() {
	all := &refunds{client: e.client}
	for i := range e.batch.reqs {
		if req := &e.batch.reqs[i]; req.executed() {
			all.add(req.Command.DB, new(req.Wait()), req.reply)
		}
	}
	e.quitWithRefund(all.run)
}

// refunds collects the elements of a batch that reach no client. It outlasts that batch.
type refunds struct {
	client
	commands []refund
	awaited  int // replies after the outcome Unknown
}

func (r *refunds) add(db uint8, wait *kv.Wait, reply []byte) {
	r.commands = append(r.commands, refund{db, refundOf(wait, reply)})
}

// run puts the elements back in their former order.
func (r *refunds) run() {
	slices.Reverse(r.commands)
	r.putBack(r.commands)
}

// latePop is the token of a pop whose client has been told that its result is unknown. Only the event loop uses it.
type latePop struct {
	refunds *refunds
	db      uint8
	wait    kv.Wait // its keys are no longer valid
}

// AfterUnknown returns the token for a reply that comes after the outcome Unknown, or nil. The replica calls it.
func (req *request) AfterUnknown() any {
	b := req.batch
	if !b.pops {
		return nil
	}
	if b.refunds == nil {
		b.refunds = &refunds{client: b.client}
	}
	b.refunds.awaited++
	return &latePop{b.refunds, req.Command.DB, req.Wait()}
}

// Finish takes that reply.
func (p *latePop) Finish(reply replica.Reply) {
	all := p.refunds
	if reply.Outcome == replica.Done {
		all.add(p.db, &p.wait, reply.Data)
	}
	all.awaited--
	if all.awaited == 0 {
		go all.run() // the pool may be stopping
	}
}
