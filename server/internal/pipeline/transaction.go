package pipeline

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/session"
	"diskv/server/route"
)

var replyNullString = resp.AppendRESP2(nil, replyNull)

const errAborted = "EXECABORT Transaction discarded because of previous errors."

var errReplyDropped = fmt.Sprintf("ERR executed; its reply was dropped, since those of the transaction have more than %d bytes", maxHeld)

// queue queues a command after MULTI. If it answers with an error instead, EXEC will execute nothing.
func (p *Pipeline) queue(cmd *command.Command) {
	if len(p.executor.batch.reqs) > 0 && (!p.executor.mayPass(0) || p.member.Node.FullMemory()) { // the batch may free memory
		p.executor.settle()
	}
	refusal := p.admit(cmd)
	if refusal == "" {
		refusal = p.session.Enqueue(cmd, p.selectedAfter(cmd, p.session.Tx.DB))
	}
	if refusal != "" {
		p.session.Tx.Failed = true
		p.executor.reject(&cmd.Request, refusal)
		return
	}
	p.noteQueued(cmd)
	start := p.out.Len()
	p.replies.Raw(resp.AppendSimple(p.out.Spare(), "QUEUED"))
	p.executor.postpone(start, false)
}

// noteQueued records a command that has joined the queue.
func (p *Pipeline) noteQueued(cmd *command.Command) {
	has := &p.session.Tx.Has
	has.Write = has.Write || cmd.Request.Write || cmd.ReadsToWrite()
	has.Growth = has.Growth || p.grows(cmd)
	has.Script = has.Script || cmd.Spec.RunsScript()
	has.ScriptFlush = has.ScriptFlush || flushesScripts(cmd.Args)
	has.Subscription = has.Subscription || changesSubscriptions(cmd)
	if cmd.Handler == "" {
		p.log.logSizes(cmd.Args, noReply, cmd.Shown)
	}
}

// admit checks a command before it is queued, and returns the error if there is one.
func (p *Pipeline) admit(cmd *command.Command) (refusal string) {
	req := &cmd.Request
	switch {
	case cmd.Refusal != "":
		return cmd.Refusal
	case cmd.Spec.Flags&kv.NoMulti != 0, cmd.Handler == "" && !cmd.Spec.InTransactions():
		return "ERR Command '" + cmd.Request.Stats.Name() + "' not allowed inside a transaction"
	case cmd.Handler != "":
		return ""
	}
	if refusal := p.executor.refuseSpanning(req); refusal != "" {
		return refusal
	}
	d := p.executor.locateQueued(req)
	if !d.Here && !p.executor.forwardsTo(d) && !p.executor.queuesAtReplica(req, d) {
		return req.Redirect(d)
	}
	if req.Keyed {
		if !p.session.Tx.InShard(req.Shard, p.member.Router.View().Sharded()) {
			return command.ErrCrossSlot
		}
	}
	if p.grows(cmd) && p.isFullFor(&p.session.Tx) {
		return kv.OutOfMemory
	}
	if !p.executor.runsHere(req, d) {
		return "" // the member that executes it judges the disks
	}
	return p.member.refuseForDisk(req)
}

// locateQueued returns the destination of a command after MULTI. It waits for an arriving shard or a leader only if the answer would be
// a redirect. A member that forwards waits at EXEC.
func (e *executor) locateQueued(req *command.Request) route.Destination {
	d := e.member.Router.View().Locate(&req.Prepared)
	isUnsettled := d.Arriving || e.lacksLeader(d)
	if !isUnsettled || e.forwardsTo(d) {
		return d
	}
	e.finishBatch() // the commands before it need not wait
	return e.awaitDestination(&req.Prepared, e.outlastsMoves())
}

// grows reports whether full memory refuses a queued command.
func (p *Pipeline) grows(cmd *command.Command) bool {
	return cmd.Spec.Flags&kv.DenyOOM != 0 && !cmd.Request.OnlyMoves()
}

// isFullFor reports whether this member knows that the store would refuse the growing commands of
// a transaction. The store has the last word.
func (p *Pipeline) isFullFor(tx *session.Transaction) bool {
	return p.member.Node.FullMemory() && p.member.Router.View().Locate(&kv.Prepared{Keyed: tx.Keyed, Shard: tx.Shard}).Here
}

// loadTransaction waits for the memory of the open transaction, and reads it from the spool.
func (p *Pipeline) loadTransaction() error {
	tx := &p.session.Tx
	if tx.Failed {
		return nil
	}
	if paid := p.conn.TryCharge(int64(tx.Size())); !paid {
		p.executor.finishBatch()
		if err := p.conn.Charge(int64(tx.Size())); err != nil {
			return err
		}
	}
	return p.session.LoadQueue()
}

// logDenials gives ACL LOG the queued commands that the user may no longer send. The store decides about them.
func (p *Pipeline) logDenials(tx *session.Transaction) {
	if p.session.MayAll() {
		return
	}
	p.session.InExec = true
	for q := range p.queued(tx, p.session.State.DB) {
		if q.Handler == "" {
			p.session.Deny(q)
		}
	}
	p.session.InExec = false
}

// Exec executes the queued commands if some conditions hold, and answers EXEC.
func (p *Pipeline) Exec(conditions [][]byte) {
	if !p.session.Tx.Open {
		p.replies.Fail("ERR EXEC without MULTI") // watched keys stay watched
		return
	}
	err := p.loadTransaction()
	refusal := p.session.Require(conditions)
	tx := p.session.Tx
	p.session.EndTransaction()
	switch {
	case err != nil:
		refusal = verdict.Discarded + "IOERR " + err.Error()
	case refusal != "":
		refusal = verdict.Discarded + strings.TrimPrefix(refusal, "ERR ")
	case tx.Has.Subscription && !tx.Failed:
		refusal = p.refuseLateSubscription(&tx)
	}
	if refusal != "" {
		p.executor.finishBatch()
		p.replies.Fail(refusal)
		return
	}
	if !tx.Failed {
		p.session.Answered.Add(int64(tx.Count))
		p.logDenials(&tx)
	}
	p.quitIfExpelled()
	p.supplySources(&tx)
	full := tx.Has.Growth && p.isFullFor(&tx)
	if p.isOneRequest(&tx) && !full {
		p.executeArgs(tx.Args())
		return
	}
	p.executor.finishBatch() // a monitor may have come, or the memory may have filled, since EXEC has passed the batch
	switch {
	case tx.Failed:
		p.replies.Fail(errAborted)
	case full:
		p.replies.Fail(verdict.Discarded + kv.OutOfMemory)
	case tx.Count == 0 && !tx.MayAbort():
		p.traceQueue(&tx)
		p.assemble(&tx, nil)
	default:
		p.executeAndAssemble(&tx)
	}
}

// isOneRequest reports whether EXEC only adds a request to the batch, because nothing here depends on its reply.
func (p *Pipeline) isOneRequest(tx *session.Transaction) bool {
	plain := tx.Open && !tx.Failed && tx.Count > 0 && !tx.MayAbort()
	return plain && onlyForStore(tx) && !p.member.Monitors.Any() && !tx.Has.ScriptFlush
}

// executeAndAssemble has the store execute its commands of a transaction, and then runs the others.
func (p *Pipeline) executeAndAssemble(tx *session.Transaction) {
	// Monitors see a script before its commands, unless the state may still prevent it.
	early := !tx.MayAbort() && tx.Has.Script
	if early {
		p.traceQueue(tx)
	}
	whole, args, begun := onlyForStore(tx), tx.Args(), time.Now()
	if p.isLarge() {
		tx.Share(args)
	}
	var executed bool
	var reply []byte
	var v resp.Value
	if whole {
		executed = p.executeWhole(args)
	} else {
		reply = p.capture(args)
		v = valueOf(reply)
		executed = v.Kind == resp.KindArray && len(v.Elems) == tx.Count
	}
	if executed && tx.Has.ScriptFlush {
		p.spreadFlush(begun)
	}
	if !executed {
		p.session.Answered.Add(-int64(tx.Count))
	} else if !early {
		p.traceQueue(tx)
	}
	switch {
	case whole:
	case executed:
		p.assemble(tx, bytes.TrimPrefix(reply, resp.AppendArray(nil, tx.Count)))
	default:
		p.replies.Nothing(v)
	}
}

// onlyForStore reports whether the store's reply to a transaction is that to EXEC.
func onlyForStore(tx *session.Transaction) bool { return tx.Count == tx.Queue.Len() && !tx.Selects }

// streamedStep lets the long reply of such a transaction leave in parts, although its handler waits for it.
type streamedStep struct {
	answersExec      bool // the step is such a transaction
	streams          bool // its reply may leave in parts
	streamed, failed bool // the reply was that of a long read; that has ended with an error
}

// executeWhole executes and answers such a transaction. It returns false if that was aborted or refused.
func (p *Pipeline) executeWhole(args [][]byte) (executed bool) {
	start := p.out.Len()
	p.replies.step = streamedStep{answersExec: true, streams: !p.replies.drops()}
	p.executeNow(args)
	step := p.replies.step
	p.replies.step = streamedStep{}
	if step.streams && step.streamed {
		return !step.failed
	}
	reply := p.out.Since(start)
	executed = len(reply) > 0 && reply[0] == byte(resp.KindArray)
	if p.replies.drops() || bytes.Equal(reply, replyNullString) { // RESP2 has another null for an array
		p.out.Truncate(start)
		p.replies.Raw(replyNullArray)
	}
	return executed
}

// assemble answers EXEC. It puts the replies of the store and of the server's own
// commands in order. Those of the store stay encoded, because a [resp.Value] has only one of the two nulls of RESP2.
func (p *Pipeline) assemble(tx *session.Transaction, replies []byte) {
	p.replies.Raw(resp.AppendArray(p.out.Spare(), tx.Queue.Len()))
	p.session.InExec = true
	defer func() { p.session.InExec = false }()
	begin, mode, db := p.out.Len(), p.session.State.Tracking, p.session.State.DB
	wasRESP3 := p.session.State.RESP3
	for q := range p.queued(tx, db) {
		if q.Handler == "" {
			var reply []byte
			reply, replies = resp.Reshape(nil, replies, 0)
			if p.session.State.RESP3 != wasRESP3 { // behind HELLO
				reply = resp.AppendValue(nil, valueOf(reply))
			}
			p.replies.Reply(reply)
			if q.Spec == command.Select && !command.IsError(reply) {
				p.session.State.DB, _ = kv.ParseDatabase(q.Args[1], kv.MaxDatabases, false) // the leader has checked it
			}
			continue
		}
		start := p.out.Len()
		q.Request.Command.DB = p.session.State.DB // the store may have refused a SELECT
		if d := p.session.Deny(q); d.Reason != acl.Allowed {
			p.replies.Fail(d.InTransaction())
			continue
		}
		p.answer(q)
		p.executor.finishBatch()
		if p.out.Len() == start {
			p.replies.Reply(resp.AppendNull(nil)) // the array needs an element for each command
		}
		if p.out.Len()-begin > maxHeld {
			p.out.Truncate(start)
			p.replies.Fail(errReplyDropped)
		}
	}
	if p.session.State.Tracking == mode {
		return
	}
	for q := range p.queued(tx, db) { // the store executed these commands before the tracking mode changed
		if q.Handler == "" {
			keys, _ := q.Request.Reads()
			p.session.Invalidate(keys)
		}
	}
}

// refusalFor returns an error of the store as the client gets it. An EXEC that lacks memory is discarded, as in Redis.
func refusalFor(req *request, refusal string) string {
	if req.Step && req.Spec == command.Transaction && strings.HasPrefix(refusal, "OOM ") {
		return verdict.Discarded + refusal
	}
	return refusal
}
