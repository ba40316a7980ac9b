// Package pipeline executes the commands of one connection, and keeps their replies in order, also across retries
// and forwarding.
//
// A command passes these parts, and none of them calls an earlier one:
//
//  1. The resolver finds its entry, its keys and its shard (resolve.go).
//  2. One list of checks decides whether it runs, is refused, or has to wait (checks.go).
//  3. The executor adds it to the batch for the event loop or for another member (execute.go, riders.go), or lets it block (blocking.go, pops.go).
//  4. Package settle decides whether it is answered or repeated (outcomes.go), and which later ones its failure stops (stop.go).
//  5. [Replies] appends its reply to the output, and the recorder counts it.
//
// A command that repeats an earlier one of its batch skips most of that (repeats.go).
// A command outside the log goes to [Handlers] in place of step 3. Most of these wait for the replies to all earlier commands (early.go).
//
// These files have further mechanisms:
//
//   - order.go merges messages and invalidations with the replies, by the moments of their causes.
//   - mute.go ends a connection with CLIENT REPLY OFF at an error that Redis would not give.
//   - riders.go runs a read between two writes outside the log. exposed_reads.go logs it if a later write may change its keys.
//   - trial.go tries a script as a read. idle_writes.go does that for a plain write that may change nothing, and full_memory.go
//     for one that the log would refuse.
//   - pops.go lets the pops behind a blocking pop that has not waited join a batch.
//   - idle_time.go fetches the last uses of keys from the other members.
package pipeline

import (
	"errors"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/conn"
	"diskv/server/internal/session"
	"diskv/server/node"
)

// Handlers answer the commands outside the log, for one client.
type Handlers interface {
	// Run answers a command.
	Run(spec *kv.Spec, args [][]byte)
	// EndPushes ends all messages to a client that leaves.
	EndPushes()
}

// client is what every part of a pipeline works with.
type client struct {
	member  *Member
	conn    *conn.Conn
	out     *conn.Output
	session *session.Session
}

// killed reports whether this member has closed the connection, so that no further command may begin. A MIGRATE
// that has begun still ends, or a key would stay at both servers.
func (c *client) killed() bool { return c.conn.Closed() && !c.session.Migrating }

// Pipeline is the [conn.Service] of one client.
type Pipeline struct {
	client
	resolver resolver
	executor executor
	replies  *Replies
	log      *recorder
	handlers Handlers

	next    command.Command // taken, but not yet handled
	err     error           // the input had this error in place of next
	handled bool            // the input had a repeat, or the head of a run, in place of next
}

// Open returns the pipeline of a connection, and attaches it. It needs [Pipeline.Attach] before its first command.
func (m *Member) Open(c *conn.Conn, s *session.Session) *Pipeline {
	own := client{member: m, conn: c, out: &c.Out, session: s}
	p := &Pipeline{client: own, resolver: resolver{client: own}, log: &recorder{client: own}}
	p.replies = &Replies{client: own, log: p.log, stop: stop{client: own}}
	p.resolver.forecast = &p.replies.forecast
	p.executor = executor{client: own, replies: p.replies, batch: batch{client: own, log: p.log, done: make(chan struct{}, 1)}}
	p.executor.submit[0] = p.executor.batch.submit
	c.Attach(p)
	return p
}

// Attach gives the pipeline its handlers.
func (p *Pipeline) Attach(h Handlers) { p.handlers = h }

// Replies returns the writer of the client's replies.
func (p *Pipeline) Replies() *Replies { return p.replies }

// Take implements [conn.Service].
func (p *Pipeline) Take(args [][]byte, err error) {
	p.err = err
	p.handled = false
	if err != nil {
		p.resolver.run.Skip()
	} else {
		p.handled = p.resolveOrHandle(args)
	}
	if p.handled {
		return
	}
	if p.session.Relay {
		p.executor.nextWait = forwardedWait{p.resolver.prefix.Millis, p.resolver.prefix.Ticket}
		if p.resolver.prefix.Resumes {
			p.replies.stop.Resume()
		}
	}
	p.replies.mute.advance()
	p.next.Request.Silent = p.replies.mute.silent
	p.session.ShowCommand(p.next.Request.Stats)
}

// resolveOrHandle resolves the next command, unless it is one that needs nothing more.
func (p *Pipeline) resolveOrHandle(args [][]byte) (handled bool) {
	if isHead := p.resolver.beginRun(args); isHead {
		return true
	}
	args = p.resolver.begin(args)
	if added := p.tryRepeat(args); added {
		return true
	}
	p.resolver.resolveInput(&p.next, args)
	return false
}

// Try implements [conn.Polled].
func (p *Pipeline) Try() bool {
	if p.handled {
		return true
	}
	if p.check(&p.next, none) != none {
		return false
	}
	if !p.executor.tryExecute(&p.next.Request) {
		return false
	}
	p.next = command.Command{}
	return true
}

// Do implements [conn.Service].
func (p *Pipeline) Do() {
	if p.handled {
		return
	}
	cmd := &p.next
	if p.executor.popping && !p.continuesPops(cmd) {
		p.executor.endPops()
		cmd.Request.Begun = p.conn.Now() // waiting is no latency
	}
	if p.isLarge() && p.err == nil && !p.session.Queues(cmd) && p.executor.waits(cmd) {
		cmd.Refusal = tooLongToWait(&cmd.Request)
	}
	p.handle(cmd, none)
	p.endAfterVital()
	if p.isLarge() {
		p.executor.finishBatch()
		p.executor.batch.endCall() // of a command that was refused
	}
	if m := &p.session.State.Tracking; m.Caching && !p.session.Tx.Open && cmd.Named != command.Client {
		m.Caching = false // it applied to this command only
	}
	if cmd.Handler == "" {
		p.executor.nextWait = forwardedWait{}
	}
	if p.executor.resuming.Load() {
		p.executor.resuming.Store(false)
	}
	p.conn.In.SetQueued(p.session.Tx.Memory(), p.session.Tx.ArgBytes)
	*cmd = command.Command{}
}

// WantsMore implements [conn.Polled]. Writes gain, because a batch shares one fsync. A plain trial may yet become one.
func (p *Pipeline) WantsMore() bool {
	b := &p.executor.batch
	return len(b.reqs) > 0 && b.size() < maxBatch && (b.kind == writes || b.kind == forwards || b.idleKind != 0 || b.refusable)
}

// Batch implements [conn.Polled].
func (p *Pipeline) Batch() (commands int, submit node.Input) {
	return p.executor.batch.size(), p.executor.submit[0]
}

// Finish implements [conn.Service].
func (p *Pipeline) Finish() { p.executor.endPops() }

// TryFinish implements [conn.Polled].
func (p *Pipeline) TryFinish(now time.Duration) bool { return p.executor.tryFinishBatch(now) }

// AwaitMore implements [conn.Service].
func (p *Pipeline) AwaitMore() bool {
	if !p.conn.In.MayHaveMore() {
		p.executor.moveWaits.Reset()
		p.executor.splits = 0
	}
	return p.replies.stop.awaitPipeline()
}

// Quit implements [conn.Service]. No message follows the reply to QUIT.
func (p *Pipeline) Quit() { p.handlers.EndPushes() }

// Pollable implements [conn.Polled]. A poller sends no messages, and does not count the memory of a transaction.
func (p *Pipeline) Pollable() bool {
	s := p.session
	if s.Listens() || s.Tx.Open || s.Tx.Memory() > 0 {
		return false
	}
	return !p.replies.stop.IsActive() && !p.member.Monitors.Any()
}

// Traits implements [conn.Service].
func (p *Pipeline) Traits() conn.Traits {
	s := p.session.Shown()
	return conn.Traits{
		RESP3: s.RESP3, Subscribed: p.session.Subscribed(), Monitor: s.Monitor, Waiting: s.Blocked || s.Replica,
		NoEvict: s.NoEvict, Member: p.session.FromMember(), Link: s.Link,
	}
}

// runHandler answers a command outside the log.
func (p *Pipeline) runHandler(cmd *command.Command) {
	p.conn.DelayPolling()
	passes := p.passesBatch(cmd)
	if !passes && (!onlyMutes(cmd) || p.member.Monitors.Any()) { // monitors see the earlier commands first
		p.executor.settle()
	}
	if p.killed() {
		return
	}
	start := p.out.Len()
	p.answer(cmd)
	failed := command.IsError(p.out.Since(start))
	p.resolver.prefix.Vital = p.resolver.prefix.Vital && failed
	isTime := cmd.Handler == "time" && !failed
	if passes && cmd.Spec != command.Exec { // EXEC has joined the batch
		p.executor.postpone(start, isTime)
	} else if isTime {
		p.replies.early.lastTime = time.Now().UnixMicro()
	}
	p.executor.batch.endRepeats()
	p.log.trace(cmd)
	p.forgetToldRole()
	p.session.Show()
	p.session.UpdateRights() // an edit of the users may have missed a new login or subscription
	p.quitIfExpelled()
}

// answer runs the handler of a command, and counts the command.
func (p *Pipeline) answer(cmd *command.Command) {
	if changesListening(cmd) {
		p.replies.catchUp(p.member.Options.Replica.RequestTimeout)
		p.replies.ahead = false // a pipeline of changes waits once
	}
	start, begun := p.out.Len(), p.member.Node.Uptime()
	joins := cmd.Spec == command.Exec && len(p.executor.batch.reqs) > 0
	p.replies.droppedError = false
	p.replies.waited = 0
	if cmd.Failure != "" {
		p.replies.Fail(cmd.Failure)
	} else {
		p.handlers.Run(cmd.Spec, cmd.Args)
	}
	p.session.EndPurpose()
	if joins {
		start = p.out.Len() // the output may have got the replies of the earlier batch
	}
	took := p.member.Node.Uptime() - begun
	if cmd.Spec.Flags&kv.Blocking != 0 {
		took -= p.replies.waited // waiting is no latency
	}
	cmd.Request.Stats.Done(took, command.IsError(p.out.Since(start)) || p.replies.droppedError && cmd.Spec != command.Exec)
	p.session.Answered.Add(1)
	if !p.session.State.Member {
		p.log.logSizes(cmd.Args, max(p.out.Len()-start, 0), cmd.Shown)
	}
	if cmd.Spec == command.Exec || cmd.Spec == command.Report {
		return // the commands of EXEC have their own entries
	}
	if late := p.log.recordLatency(took); late {
		p.log.logLateHandler(cmd, begun, took)
	}
}

// quitIfExpelled ends a connection that has lost its login, after the commands that were admitted before.
func (p *Pipeline) quitIfExpelled() {
	if p.session.Expelled() {
		p.executor.finishBatch()
		p.conn.Quit()
	}
}

// refuseInput answers input that is no command. Only after a command that was too large does the connection go on.
func (p *Pipeline) refuseInput(err error) {
	p.executor.finishBatch()
	limit, skipped := errors.AsType[*resp.LimitError](err)
	if !skipped {
		p.quitWith(p.conn.In.Farewell(err))
		return
	}
	p.session.Tx.Failed = p.session.Tx.Open
	p.replies.Fail(p.member.Limits.TooLarge(limit))
}

// quitWith ends the connection after the earlier commands, and after an error unless that is empty.
func (p *Pipeline) quitWith(refusal string) {
	p.executor.finishBatch()
	if refusal != "" {
		p.replies.Fail(refusal)
	}
	p.conn.Quit()
}
