package pipeline

import (
	"sync/atomic"
	"time"

	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/movewait"
	"diskv/server/node"
	"diskv/server/route"
)

// executor takes the requests of one client to the place where they run, and repeats those that did not run there.
type executor struct {
	client
	replies   *Replies
	batch     batch
	submit    [1]node.Input // submits batch; an array, so that posting it allocates nothing
	nextWait  forwardedWait
	moveWaits movewait.Budget
	splits    int  // times that a trial of this pipeline has waited for earlier writes; see full_memory.go
	stalled   bool // some command has waited long for a shard or another member, so the client may have left before a later one
	popping   bool // the last command of this pipeline was a blocking pop that has not waited; see pops.go

	refunded chan struct{} // closes when the elements of a client that has gone are back; nil: it has had none

	// Read by other goroutines.
	blocking atomic.Pointer[blockingCall] // nil unless the client waits for keys
	resuming atomic.Bool                  // a pause has delayed the present command, which has neither ended nor blocked yet
}

// pushPatience is the time for which invalidations wait behind commands that are not executed.
const pushPatience = 20 * time.Millisecond

// runsHere reports whether this member executes a request and answers it from its own state.
func (e *executor) runsHere(req *command.Request, d route.Destination) bool {
	return d.Here || (d.Own || d.Reading && e.asksReplica(req)) && !e.session.Forwarded && !e.readsStale(req, d)
}

// asksReplica reports whether a replica of Redis Cluster would answer a request, and not redirect it. A script needs a trial for
// that, and gets its redirect if it writes. diskv's own clients find the leader by those redirects.
func (e *executor) asksReplica(req *command.Request) bool {
	switch readOnly := e.session.State.ReadOnly; {
	case e.session.Native:
		return false
	case req.Write:
		return readOnly && req.IdleKind == 0 && e.tries(req)
	case req.Keyed:
		return readOnly && (req.Blocks() || req.Step && req.Spec == command.Transaction)
	}
	return true
}

// queuesAtReplica reports whether a follower that does not forward takes a request into a transaction. It answers the EXEC of
// such reads with a linearizable read.
func (e *executor) queuesAtReplica(req *command.Request, d route.Destination) bool {
	s := e.session
	return d.Reading && s.State.ReadOnly && !req.Write && !s.Native && !s.Forwarded
}

// awaitShard returns the destination of a command, once its shard has arrived. A pipeline that has given up waits no second time.
// The wait is short for a command that is repeated afterwards.
func (e *executor) awaitShard(p *kv.Prepared, repeated bool) route.Destination {
	begun := time.Now()
	defer e.noteStall(begun)
	defer e.conn.AwaitOthers()()
	switch {
	case e.replies.stop.Invitation() != "":
		return e.member.Router.View().Locate(p)
	case repeated:
		return e.member.Router.Await(p)
	}
	defer e.moveWaits.Spend(begun)
	return e.member.Router.AwaitFor(p, e.moveWaits.Left(begun))
}

// lacksLeader reports whether a library would get CLUSTERDOWN only because this member knows no leader. A forwarded command waits
// in the router instead.
func (e *executor) lacksLeader(d route.Destination) bool {
	return d.Soon && !d.Arriving && !e.session.Forwards() && !e.outlastsMoves() && e.replies.stop.Invitation() == ""
}

// awaitDestination is awaitShard after an ordinary election. Even a planned transfer leaves a moment without a leader. Libraries
// repeat a command late after CLUSTERDOWN, and at once after MOVED, so a mix of both would reorder the commands of a pipeline.
func (e *executor) awaitDestination(p *kv.Prepared, repeated bool) route.Destination {
	if e.lacksLeader(e.member.Router.View().Locate(p)) {
		e.awaitElection()
	}
	return e.awaitShard(p, repeated)
}

func (e *executor) awaitElection() {
	defer e.noteStall(time.Now())
	defer e.conn.AwaitOthers()()
	e.member.Router.AwaitElection()
}

// AwaitShard returns the destination of a command outside the log, after the same wait for its shard as any other.
func (p *Pipeline) AwaitShard(req *kv.Prepared) route.Destination {
	return p.executor.awaitShard(req, p.executor.outlastsMoves())
}

// noteStall ends a wait that has begun at some time.
func (e *executor) noteStall(begun time.Time) {
	e.stalled = e.stalled || time.Since(begun) >= lateAfter
}

// outlastsMoves reports whether the client is a member, a proxy or the Go client. Their commands are repeated while a shard moves.
func (e *executor) outlastsMoves() bool {
	return e.session.Forwarded || e.session.Native || e.session.Relay
}

// waitedInVain reports whether the result of awaitShard is final. The router would wait anew for a forwarded command.
func (e *executor) waitedInVain(d route.Destination) bool { return d.Arriving && !e.outlastsMoves() }

// readsStale reports whether a follower answers a request without asking the leader.
func (e *executor) readsStale(req *command.Request, d route.Destination) bool {
	return d.Applied && e.session.State.ReadOnly && !req.Write && !e.session.Watching(req)
}

// kindHere returns the kind of the batch for a request that runs here.
func (e *executor) kindHere(req *command.Request) batchKind {
	if req.Write && !e.tries(req) {
		return writes
	}
	return reads
}

// elsewhere handles a request that belongs to another member or group.
func (e *executor) elsewhere(req *command.Request, d route.Destination) {
	e.conn.DelayPolling()
	if e.readsStale(req, d) {
		e.enqueue(req, staleReads)
		return
	}
	if req.Fixed {
		if e.answerFixed(req) {
			return
		}
	}
	if e.forwardsTo(d) && !e.waitedInVain(d) || e.takesForLeader(req, d) {
		e.enqueue(req, forwards)
		return
	}
	e.reject(req, e.redirect(req, d))
}

// reject answers a request with an error, after the requests before it.
func (e *executor) reject(req *command.Request, refusal string) {
	e.conn.DelayPolling()
	if req.Followed { // the rest of its round is not known yet
		e.logFollowed(req)
	}
	e.settle()
	e.replies.refuse(req, refusal)
}

// enqueue adds a request to this batch or to the next one, unless its pipeline has stopped.
func (e *executor) enqueue(req *command.Request, kind batchKind) {
	if kind == writes {
		e.logFollowed(req)
	}
	if kind == reads && req.Refusable && e.batch.hasWrites() {
		e.splits++
	}
	if e.batch.idleKind != 0 && (kind == writes || kind == publications || kind == shardPublications) {
		e.giveUpTrials()
	}
	for {
		if refusal := e.replies.stop.refusal(req); refusal != "" {
			e.rejectStopped(req, refusal)
			return
		}
		if e.add(req, kind) {
			return
		}
		e.finishBatch()
	}
}

// add is [batch.add] for a request that follows all early replies so far.
func (e *executor) add(req *command.Request, kind batchKind) bool {
	req.Behind = e.replies.early.due
	return e.batch.add(req, kind)
}

// settle appends all replies and messages that precede the reply to the current command.
func (e *executor) settle() {
	e.finishBatch()
	e.replies.takePushes()
}

// finishBatch executes the requests of the batch and answers them.
func (e *executor) finishBatch() {
	for len(e.batch.reqs) > 0 {
		rest := e.runBatch()
		e.executeRest(rest)
	}
	e.replies.writeDue()
}

// runBatch is finishBatch up to the first declined trial. It returns the requests from that one on.
func (e *executor) runBatch() []command.Request {
	b := &e.batch
	defer b.reset()
	defer e.replies.resume(e.replies.mute)
	submitted := e.conn.TakeSubmitted()
	if e.killed() || e.relayEnded() {
		return nil
	}
	e.out.LockWriter()
	e.replies.takePushes() // a poller has submitted no batch of a listener
	if b.kind == forwards {
		e.replies.letPushesPass()
		e.forward(b.reqs, false)
		return nil
	}
	if e.conn.Quitting() && e.session.Forwarded {
		return nil // the other member repeats these requests, and none may overtake the one that has ended the connection
	}
	if b.kind == publications || b.kind == shardPublications {
		e.publish(b)
		return nil
	}
	if !submitted && b.kind == writes {
		e.foresee(b.reqs)
	}
	if b.kind != writes {
		e.fetchUses(b.reqs)
	}
	for ; !e.conn.Quitting() && !e.killed(); submitted = false {
		if !submitted {
			submitted = e.awaitBatch()
		}
		if !submitted || e.missedByNode() {
			b.expand()
			for i := range b.reqs {
				e.replies.begin(&b.reqs[i])
				e.replies.refuse(&b.reqs[i].Request, "CLUSTERDOWN "+node.ErrStopped.Error()+"; the command was not executed")
			}
			return nil
		}
		if b.reqs[0].outcome == 0 { // the node has ended
			b.expand()
		}
		if b.pops && e.lostPops() {
			e.refundPops()
			return nil
		}
		b.takeBackFollowed()
		e.decide()
		if b.listens {
			e.replies.orderPushes(b.reqs)
		}
		b.setWaiting(b.window.owed)
		answered := e.takeSteps()
		b.setWaiting(0)
		wholePart := answered >= b.submitted
		b.drop(answered)
		e.replies.sendOverdue()
		if b.pops {
			e.sendElements()
		}
		if len(b.reqs) == 0 {
			return nil
		}
		if rest := b.declined(); rest != nil {
			e.replies.forecast.Wasted(rest[0].IdleKind)
			return rest
		}
		if wholePart && b.needsPacing() {
			return b.restForLowDisk()
		}
		if wholePart && e.out.Len() < conn.FlushBytes {
			e.replies.takePushes()
			continue
		}
		// These replies reach the memory limit of a batch. Send them before the rest is
		// executed.
		if !e.replies.capturing {
			if !e.replies.flush() {
				e.conn.Quit()
			}
		}
	}
	return nil
}

// awaitBatch submits the batch, and waits until it is finished or the node ends. It
// returns false if the node had ended before.
func (e *executor) awaitBatch() bool {
	e.out.LockWriter()
	e.out.SetUnsent(0) // a parked batch sends nothing
	e.batch.refused = len(e.batch.reqs) - max(e.replies.stop.admitted(e.batch.reqs), 1)
	var late <-chan time.Time
	e.batch.passed = e.out.Urgent()
	if e.batch.passed {
		late = time.After(pushPatience)
		defer e.out.TakeBack()
	}
	if !e.member.Node.Run(e.submit[:]...) {
		return false
	}
	for outage := e.member.Pool.Outage(); ; {
		select {
		case <-outage:
			outage = nil
			defer e.conn.In.WatchEndInOutage()()
		case <-e.batch.done:
			return true
		case <-e.member.Node.Done():
			return true
		case <-late:
			e.replies.letPushesPass()
		}
	}
}

// missedByNode reports whether the node has ended while the batch was on its way to it, or parked.
func (e *executor) missedByNode() bool {
	if e.batch.submitted > 0 {
		return false
	}
	select {
	case <-e.member.Node.Done():
		return true
	default:
		return false
	}
}
