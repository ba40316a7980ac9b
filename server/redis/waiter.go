package redis

import (
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/dispatch"
	"diskv/server/internal/barrier"
	"diskv/server/node"
	"diskv/server/route"
)

// waiter is one wait of a blocking call at this member. The client's goroutine cannot look at keys, and the event
// loop cannot wait for a timer or a socket. So the loop decides the wait, and reports through events; the
// client's goroutine can only ask it to leave. An element that is taken meanwhile still reaches the call.
//
// A pop of this member's own client waits at the leader, as a wait of the origin. The other waits
// join this member's [kv.Waiters] directly: XREAD, which takes nothing, a forwarded pop in a
// session, and every pop in a group without origins.
type waiter struct {
	kv.Waiter
	call     *blockingCall
	replica  *replica.Replica // nil until the wait has entered
	ofOrigin *replica.Wait    // nil for a direct wait

	withdrawn   bool // has left before it could enter
	blockedAway bool // the origin's wait has blocked
	abandoned   bool // the client has got an error, so an element must return

	ids    []byte
	reply  replica.Reply // of the last attempt
	timing node.Timing   // the same
	// events carries false when the command blocks, and true when it has its answer.
	events chan bool

	// Only the client's goroutine uses the rest. A channel is nil while its events do not matter.
	late, timeout <-chan time.Time
	cancelled     <-chan struct{}
	moved         <-chan struct{}  // announces a new view
	confirmed     barrier.Outcome  // of the barrier after the timeout
	hopeless      <-chan time.Time // ends the patience with a group without a leader
	atLeader      bool             // a leader has confirmed the wait
	leaving       bool
	timedOut      bool // the keys were empty after the timeout, unless the answer is an element
}

// enter begins the wait. It and the methods up to Gone run on the event loop.
func (w *waiter) enter(r *replica.Replica) {
	c := w.call.client
	if r.Paused() {
		c.server.node.BetweenCommands(r, w.enter)
		return
	}
	if w.Write && c.server.holdsWaiters() {
		c.server.heldWaits = append(c.server.heldWaits, w.enter)
		return
	}
	w.replica = r
	switch {
	case w.withdrawn:
		w.reply.Outcome = replica.NotLeader
		w.Answer(nil)
	case w.Write && r.Numbers() && !c.forwarded:
		w.timing = c.server.node.BeginTiming()
		w.ofOrigin = r.Await(w, w.Command.Append(nil), w.Ticket)
	default:
		now, _ := r.LeaderTime()
		c.server.dispatcher.Waiters.Enter(&w.Waiter, dispatch.Ticket(now))
	}
}

// leave asks for the end of the wait; see [replica.Replica.Leave].
func (w *waiter) leave(r *replica.Replica, expired bool) {
	switch srv := w.call.client.server; {
	case w.ofOrigin != nil:
		r.Leave(w.ofOrigin, expired)
	case w.replica == nil: // still held
		w.withdrawn = true
	case expired && r.Paused():
		srv.node.BetweenCommands(r, func(r *replica.Replica) { w.leave(r, true) })
	case expired:
		srv.dispatcher.Waiters.Expire(&w.Waiter)
	default:
		srv.dispatcher.Waiters.Leave(&w.Waiter)
	}
}

// Attempt implements [kv.WaitingClient].
func (w *waiter) Attempt(command []byte, follows bool) {
	c := w.call.client
	w.timing = c.server.node.BeginTiming()
	switch {
	case !w.Write:
		c.query(w.replica, w, command, &replica.Allowance{Bytes: maxReplies, Shared: &c.server.unsent.allow})
	case follows:
		w.replica.ProposeNext(w, command)
	default:
		w.replica.Propose(w, command)
	}
}

// Finish takes the outcome of a direct attempt, or an event of the origin's wait.
func (w *waiter) Finish(reply replica.Reply) {
	srv := w.call.client.server
	if reply.Outcome == replica.Blocked {
		w.Ticket, w.blockedAway = w.ofOrigin.Ticket, true
		w.Blocked(nil)
		return
	}
	if w.blockedAway {
		w.timing = srv.node.BeginTiming() // waiting is no latency
	}
	w.reply = reply
	srv.node.EndTiming(&w.timing, reply.Slot)
	if w.ofOrigin != nil {
		w.Answer(reply.Data)
	} else {
		srv.dispatcher.Waiters.Finish(&w.Waiter, reply.Data)
	}
}

// Blocked implements [kv.WaitingClient].
func (w *waiter) Blocked(ids []byte) {
	w.ids = ids
	w.events <- false
}

// Answer implements [kv.WaitingClient].
func (w *waiter) Answer(reply []byte) {
	w.reply.Data = reply
	if reply != nil && !kv.StillWaits(reply) && !wrongShard(reply) && !w.abandoned {
		w.call.served.Store(true)
		w.call.client.setUnsent(len(reply))
		if w.Write {
			w.call.client.server.unsent.admit(reply, 0)
		}
	}
	w.events <- true
}

// Gone implements [kv.WaitingClient].
func (w *waiter) Gone() bool { return w.abandoned || w.call.client.gone() }

// lateAfter is the time without an answer after which a blocking call watches its client.
const lateAfter = 100 * time.Millisecond

// waitHere has the command wait at this member. Without a reply and a refusal, it has taken
// nothing.
func (b *blockingCall) waitHere() (reply []byte, refusal string) {
	srv, fresh := b.client.server, b.Ticket == 0
	if refusal := srv.tooFull(b.req); refusal != "" && fresh {
		return nil, refusal
	}
	w, view := &waiter{call: b, events: make(chan bool, 2)}, srv.router.View()
	w.Prepared, w.Wait, w.Client, w.Ticket = *b.Prepared, b.wait, w, b.Ticket
	if !srv.node.Post(w.enter) {
		return nil, "CLUSTERDOWN " + node.ErrStopped.Error() + "; the command was not executed"
	}
	w.late, w.cancelled = time.After(lateAfter), b.ctx.Done()
	if !w.await() {
		return w.abandon()
	}
	switch outcome, data := w.reply.Outcome, w.reply.Data; {
	case b.Write && outcome == replica.Unknown:
		return replyUnknown, ""
	case data != nil && !wrongShard(data):
		b.req.slot, b.req.timing, b.req.away = w.reply.Slot, &w.timing, false
		return data, ""
	case outcome == replica.Overloaded && b.Ticket == 0:
		return nil, route.Overloaded
	case outcome == replica.NoLeader:
		return nil, srv.noLeader()
	case w.timedOut && data == nil && (outcome == 0 || outcome == replica.Done):
		return replyNull, ""
	}
	b.pause(view)
	return nil, ""
}

// await waits for the answer. It withdraws the waiter when the call ends, or when the command
// belongs to another member. It returns false if the node or the patience ends first.
func (w *waiter) await() (answered bool) {
	b, srv := w.call, w.call.client.server
	for {
		select {
		case last := <-w.events:
			if last {
				return true
			}
			w.atLeader = true
			b.blocked(w.Ticket, w.ids)
			if !b.Deadline.IsZero() && !w.leaving {
				w.timeout = time.After(time.Until(b.Deadline))
			}
			w.locate()
		case <-w.late:
			b.client.letPushesPass()
			b.watch()
			if b.Write && w.moved == nil {
				w.locate()
			}
		case <-w.moved:
			w.locate()
		case <-w.timeout:
			w.confirmed = barrier.Begin(srv.node) // a deposed leader must not claim that the keys are empty
		case reply := <-w.confirmed:
			w.timedOut = reply.Outcome == replica.Done
			w.withdraw()
		case <-w.cancelled:
			w.withdraw()
		case <-w.hopeless:
			if !srv.node.BusyWithin(w.patience()) {
				return false
			}
			w.hopeless = time.After(w.patience())
		case <-srv.node.Done():
			if len(w.events) == 0 {
				return false
			}
		}
	}
}

// locate follows the view. A pop keeps its wait during an election, because an attempt may be
// under way. A reader enters again, and so waits for the next leader like any read.
func (w *waiter) locate() {
	if w.leaving {
		return
	}
	view := w.call.client.server.router.View()
	w.moved = view.Replaced()
	switch {
	case !w.call.waitsHere(view.Locate(w.call.Prepared)), !view.Known && !w.call.Write:
		w.withdraw()
	case view.Known && (w.atLeader || view.Leading): // a follower may hear a leader that it cannot reach
		w.hopeless = nil
	default:
		w.losePatience()
	}
}

func (w *waiter) withdraw() {
	w.leaving, w.cancelled, w.moved, w.timeout, w.confirmed = true, nil, nil, nil, nil
	w.losePatience()
	expired := w.timedOut
	w.call.client.server.node.Post(func(r *replica.Replica) { w.leave(r, expired) })
}

// losePatience limits the wait for the answer to a pop. The replica ends every other wait, and
// one that no leader has seen, a little earlier.
func (w *waiter) losePatience() {
	if w.hopeless == nil && w.call.Write {
		w.hopeless = time.After(w.patience())
	}
}

func (w *waiter) patience() time.Duration {
	return 2*w.call.client.server.opts.Replica.RequestTimeout + lateAfter
}

// abandon answers a call whose wait has no outcome. A pop stays in the replica, and any element
// that it has taken returns to its key.
func (w *waiter) abandon() (reply []byte, refusal string) {
	b, srv := w.call, w.call.client.server
	err := srv.node.Do(func(r *replica.Replica) {
		w.abandoned = true
		w.leave(r, false)
	})
	if err == nil {
		srv.serving.Go(w.refundLater)
	}
	switch {
	case !b.Write:
		return nil, ""
	case err == nil && b.wait.Refundable() && !b.client.forwarded:
		return nil, "CLUSTERDOWN no leader has answered in time; the command keeps no element"
	}
	return replyUnknown, ""
}

// refundLater waits for the answer to an abandoned waiter.
func (w *waiter) refundLater() {
	for last := false; !last; {
		select {
		case last = <-w.events:
		case <-w.call.client.server.node.Done():
			return
		}
	}
	if w.reply.Data != nil && !w.call.client.forwarded {
		w.call.refund(w.reply.Data)
	}
}

func (srv *Server) holdsWaiters() bool { return srv.dispatcher.Holds() || srv.unsent.overdrawn() }

// updateDispatcher keeps the dispatcher with the replica's store and role, and with this member's
// rules for writes.
func (srv *Server) updateDispatcher(r *replica.Replica) {
	if srv.opts.Shardmaster() {
		return
	}
	d := srv.dispatcher
	r.SetDispatcher(d)
	d.Follow(r, node.StoreOf(r))
	d.Waiters.SetLimit(srv.waiting.Limit())
	d.FewReplicas, d.NoRoom = srv.fewReplicas.Load(), srv.noRoom()
}

// serveWaiters proposes the pops for the elements of this round, before any later command.
func (srv *Server) serveWaiters(r *replica.Replica) {
	if srv.opts.Shardmaster() {
		return
	}
	busy := srv.dispatcher.Step()
	if held := srv.heldWaits; len(held) > 0 && !srv.holdsWaiters() {
		srv.heldWaits, busy = nil, true
		for _, enter := range held {
			enter(r)
		}
	}
	if n := srv.dispatcher.TakeBlocked(); n != 0 {
		srv.blocked.Add(int64(n))
	}
	if busy {
		srv.node.Post(func(*replica.Replica) {}) // the next round begins at once
	}
}
