package pipeline

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/node"
	"diskv/server/route"
)

// blockingCall is a blocking command at the member with the client's connection. It waits at
// one leader after another, until it has an answer or ctx ends. Its timeout, its ticket and its connection
// stay here, so a failover costs the client neither an error nor its place in the line. Each wait is a
// [waiter] at this member, or is forwarded.
type blockingCall struct {
	route.Blocking
	client
	executor *executor
	replies  *Replies
	req      *request
	wait     kv.Wait
	db       uint8
	words    [][]byte  // as the client sent them
	ends     time.Time // zero: never; Deadline ends only the present wait

	ctx          context.Context //nolint:containedctx // lasts as long as the call
	cancel       context.CancelCauseFunc
	stopWatching func() // nil until the command has blocked or is late; see watch
	shown        bool   // other clients see it as blocked
	logged       bool   // an attempt has had a reply, which its session may keep

	served    atomic.Bool    // this member has the reply
	done      sync.WaitGroup // ends when the reply is in the client's output
	unblocked bool           // by CLIENT UNBLOCK; valid after done
}

// Reasons for the end of a wait.
var (
	errUnblocked   = errors.New("UNBLOCKED client unblocked via CLIENT UNBLOCK")
	errUnblockNull = errors.New("unblocked as by a timeout")
	errClientGone  = errors.New("the client is gone")
)

var (
	replyNull      = resp.AppendNull(nil)
	replyNullArray = resp.AppendNullArray(nil)
)

// forwardedWait holds the arguments of DISKV.BLOCK for the next command, or those of a relay's prefix. Zero means none.
type forwardedWait struct{ timeout, ticket int64 }

// waits reports whether a command may wait. An operation of the client's own session never
// does, because a repetition could not end the first wait. Members and proxies revoke that one. Pollers call it.
func (e *executor) waits(cmd *command.Command) bool {
	return cmd.Refusal == "" && cmd.Request.Blocks() && (!cmd.Request.Command.Session.IsValid() || e.nextWait.timeout > 0)
}

// block answers a command that may wait. It reports whether the command has had its reply without waiting.
func (e *executor) block(req *command.Request) (atOnce bool) {
	e.conn.DelayPolling()
	e.settle()
	e.conn.CloseIfGivenUp(req.Command.Owner == kv.OwnedByProxy)
	if e.conn.Quitting() || e.killed() {
		return false
	}
	if refusal := e.replies.stop.refusal(req); refusal != "" {
		e.reject(req, refusal)
		return false
	}
	b := e.newBlockingCall(req)
	defer b.cancel(nil)
	defer b.done.Done()
	reply, refusal := b.run()
	if b.stopWatching != nil {
		b.stopWatching()
	}
	if b.shown {
		defer e.blocking.Store(nil)
		e.replies.setBlocked(false)
		b.req.Begun = e.member.Node.Uptime() // waiting is no latency
	}
	e.out.LockWriter()
	if refusal != "" {
		e.reject(req, refusal)
		return false
	}
	b.finish(reply)
	return !b.shown
}

// newBlockingCall keeps its large temporary values out of the frames that stay while a client waits. Those fit into a stack
// of 4 KiB, and the next size is twice as much.
//
//go:noinline
func (e *executor) newBlockingCall(req *command.Request) *blockingCall {
	b := &blockingCall{
		client: e.client, executor: e, replies: e.replies,
		req: &request{Request: *req}, wait: req.Wait(), db: req.Command.DB, words: req.Command.Args,
	}
	b.done.Add(1)
	b.Blocking = route.Blocking{Prepared: &b.req.Prepared, Ticket: e.nextWait.ticket, Blocked: b.blocked}
	if e.nextWait.timeout > 0 {
		b.wait.Timeout = e.nextWait.timeout
	}
	if ms := b.wait.Timeout; ms > 0 && ms < math.MaxInt64/int64(time.Millisecond) {
		b.ends = time.Now().Add(time.Duration(ms) * time.Millisecond)
	}
	b.ctx, b.cancel = context.WithCancelCause(context.Background())
	return b
}

// run returns the reply or a refusal. It returns neither if the call was cancelled.
func (b *blockingCall) run() (reply []byte, refusal string) {
	for b.ctx.Err() == nil {
		b.Deadline = b.nextDeadline()
		b.executor.moveWaits.Reset() // the client has asked to wait
		d := b.executor.awaitDestination(b.Prepared, b.executor.outlastsMoves())
		switch {
		case b.lostClient():
			b.cancel(errClientGone)
		case b.waitsHere(d):
			reply, refusal = b.waitHere()
		case !b.executor.forwardsTo(d), b.executor.waitedInVain(d):
			refusal = b.req.Redirect(d)
		default:
			b.replies.letPushesPass()
			if d.Soon {
				b.watch()
			}
			b.replies.noteForwarded(b.Prepared)
			b.AnyLength = b.Write // a read can be refused
			reply = b.forward()
		}
		if b.outwaitsMove(reply, refusal) {
			b.prepareLongWait()
			reply = nil
			refusal = ""
			continue
		}
		// A null may have used up the number in the session of a forwarding member.
		last := b.session.Forwarded || !b.ends.IsZero() && !time.Now().Before(b.ends)
		if refusal != "" || reply != nil && (last || !kv.StillWaits(reply)) {
			return reply, refusal
		}
		if b.logged && b.keptForProxy() {
			return nil, errWaitSpent
		}
		reply = nil
		if b.conn.Gone() {
			b.cancel(errClientGone)
		}
	}
	return nil, ""
}

// forward has the command wait at another member. Without a reply, it has taken nothing.
func (b *blockingCall) forward() (reply []byte) {
	defer b.executor.noteStall(time.Now())
	attempt, end := context.WithCancel(b.ctx)
	defer end()
	b.checkClient(attempt, lateAfter)
	v, ok := b.member.Router.ForwardBlocking(b.ctx, &b.Blocking)
	if !ok {
		return nil
	}
	b.req.away = true
	b.logged = true
	return b.Encode(v)
}

// checkClient cancels a forwarded call whose client leaves before it has a watch, such as while the other member waits for
// the shard. Only the call's own goroutine could begin a watch, and that waits for the reply.
func (b *blockingCall) checkClient(attempt context.Context, after time.Duration) {
	const interval = 20 * time.Millisecond
	time.AfterFunc(after, func() {
		switch {
		case attempt.Err() != nil, b.executor.blocking.Load() == b:
		case b.conn.Gone():
			b.cancel(errClientGone)
		default:
			b.checkClient(attempt, interval)
		}
	})
}

// outwaitsMove reports whether an answer is the refusal for a moving shard, and the call has time for another wait. A worker
// has asked to wait, and many end at any error. A null would be wrong, because the shard may have elements.
func (b *blockingCall) outwaitsMove(reply []byte, refusal string) bool {
	if b.executor.outlastsMoves() || b.replies.stop.Invitation() != "" {
		return false
	}
	if command.IsError(reply) {
		refusal = command.ErrorText(reply)
	}
	hasTime := b.ends.IsZero() || time.Until(b.ends) > verdict.MoveWait
	return hasTime && verdict.AwaitsShard.Has(refusal)
}

// prepareLongWait sends the earlier replies, and lets the call end with its client or its member.
func (b *blockingCall) prepareLongWait() {
	b.watch()
	if !b.replies.flush() {
		b.cancel(errClientGone)
	}
	b.replies.letPushesPass()
	select {
	case <-b.member.Node.Done():
		b.cancel(node.ErrStopped)
	default:
	}
}

// nextDeadline returns the end of the next wait. Only the client's own member renews a wait.
func (b *blockingCall) nextDeadline() time.Time {
	if b.wait.Renewal > 0 && !b.session.Forwarded {
		if at := time.Now().Add(time.Duration(b.wait.Renewal) * time.Millisecond); b.ends.IsZero() || at.Before(b.ends) {
			return at
		}
	}
	return b.ends
}

// blocked notes that the command waits at a leader. Only then do other clients see it as blocked.
func (b *blockingCall) blocked(ticket int64, ids []byte) {
	b.Ticket = ticket
	b.Pin(ids)
	if b.shown {
		return
	}
	b.shown = true
	if b.executor.nextWait.timeout > 0 {
		b.out.Append(resp.AppendBulk(resp.AppendInt(resp.AppendPush(b.out.Spare(), 2), ticket), ids))
	}
	b.executor.blocking.Store(b)
	b.executor.resuming.Store(false)
	if !b.replies.flush() {
		b.cancel(errClientGone)
	}
	b.replies.setBlocked(true)
	b.watch()
}

// watch cancels the call when its client leaves. A call that is answered at once needs no watch,
// and also serves a client that has only closed its sending side.
func (b *blockingCall) watch() {
	if b.stopWatching == nil {
		b.stopWatching = b.conn.In.WatchEnd(func() { b.cancel(errClientGone) })
	}
}

// waitsHere reports whether this member runs the wait. A follower never reads stale data for it.
func (b *blockingCall) waitsHere(d route.Destination) bool {
	d.Applied = false
	return b.executor.runsHere(&b.req.Request, d)
}

// lostClient reports whether nobody would read the reply. A call that has waited for its shard or for another member may
// be late without a watch.
func (b *blockingCall) lostClient() bool {
	late := b.stopWatching != nil || b.executor.stalled
	return b.killed() || late && b.conn.Gone()
}

// finish gives the client its reply; nil means that the call was cancelled.
func (b *blockingCall) finish(reply []byte) {
	req := b.req
	switch cause := context.Cause(b.ctx); {
	case reply != nil && !b.session.Forwarded && b.lostClient():
		b.executor.quitWithRefund(func() { b.refund(reply) })
		return
	case reply != nil:
	case errors.Is(cause, errUnblocked):
		reply, b.unblocked = resp.AppendError(nil, cause.Error()), true
	case errors.Is(cause, errUnblockNull):
		reply, b.unblocked = replyNull, true
	default:
		b.conn.Quit()
		if b.session.Forwarded {
			b.out.Append(resp.AppendError(b.out.Spare(), "TRYAGAIN the wait has ended; the command was not executed"))
		}
		return
	}
	if kv.StillWaits(reply) && !b.session.State.RESP3 {
		reply = replyNullArray // even for BLMOVE
	}
	req.reply, req.Command.Args = reply, b.words
	b.replies.complete(req, b.member.Node.Uptime())
	if b.session.Tracks(b.Prepared, b.session.State.Tracking.Caching) {
		keys, _ := b.Reads()
		b.session.Invalidate(keys)
	}
}

// YieldToReply delays the messages to a blocked client whose reply is ready. As in Redis,
// the invalidations of a pop follow its reply.
func (p *Pipeline) YieldToReply() {
	if b := p.executor.blocking.Load(); b != nil && p.member.Node.Do(func(*replica.Replica) {}) == nil && b.served.Load() {
		b.done.Wait()
	}
}

// pause precedes a repetition at this member.
func (b *blockingCall) pause(view *route.View) {
	select {
	case <-view.Replaced():
	case <-time.After(node.TickInterval):
	case <-b.ctx.Done():
	}
}

// BlockNext lets the next forwarded command wait; see [route.Blocking].
func (p *Pipeline) BlockNext(millis, ticket int64) {
	p.executor.nextWait = forwardedWait{millis, ticket}
}

// Unblock ends the client's wait for keys, with an error or as by a timeout. It returns false without a wait, or if a pop
// was under way and has succeeded. Any other goroutine may call it.
func (p *Pipeline) Unblock(withError bool) bool {
	p.awaitResumption()
	b := p.executor.blocking.Load()
	if b == nil {
		return false
	}
	if withError {
		b.cancel(errUnblocked)
	} else {
		b.cancel(errUnblockNull)
	}
	b.done.Wait()
	return b.unblocked
}

// Awaited returns the client's wait for keys or nil, its database, and whether it has a timeout. Any goroutine may call it.
func (p *Pipeline) Awaited() (_ *kv.Wait, db uint8, timed bool) {
	b := p.executor.blocking.Load()
	if b == nil {
		return nil, 0, false
	}
	return &b.wait, b.db, !b.ends.IsZero()
}
