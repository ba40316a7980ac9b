package pipeline

import (
	"time"

	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/dispatch"
	"diskv/server/node"
)

// waiter is one wait of a blocking call at this member. The client's goroutine cannot look at keys, and the event
// loop cannot wait for a timer or a socket. So the loop decides the wait, and reports through events; the
// client's goroutine can only ask it to leave. An element that is taken meanwhile still reaches the call.
//
// A pop of this member's own client waits at the leader, as a wait of the origin. The other waits
// join this member's [kv.Waiters] directly: XREAD, which takes nothing, a forwarded pop in a
// session, and every pop in a group without origins.
type waiter struct {
	call     *blockingCall
	replica  *replica.Replica // nil until the wait has entered
	ofOrigin *replica.Wait    // nil for a direct wait
	direct   *kv.Waiter       // nil for a wait of the origin
	ticket   int64            // see [kv.Waiter]

	withdrawn   bool // has left before it could enter
	blockedAway bool // the origin's wait has blocked
	abandoned   bool // the client has got an error, so an element must return

	ids    []byte
	reply  replica.Reply // of the last attempt
	timing node.Timing   // the same
	ran    time.Duration // the same; see request
	// events carries false when the command blocks, and true when it has its answer.
	events chan bool

	// Only the client's goroutine uses the rest. A channel is nil while its events do not matter.
	late        <-chan time.Time
	timeout     *timeout        // nil: none
	expired     <-chan struct{} // of timeout
	cancelled   <-chan struct{}
	moved       <-chan struct{}  // announces a new view
	giveUpTimer <-chan time.Time // ends the patience with a group without a leader
	atLeader    bool             // a leader has confirmed the wait
	leaving     bool
	timedOut    bool // the keys were empty after the timeout, unless the answer is an element
}

// enter begins the wait. It and the methods up to Gone run on the event loop.
func (w *waiter) enter(r *replica.Replica) {
	if r.Paused() {
		w.call.member.Node.BetweenCommands(r, w.enter)
		return
	}
	if w.call.Write && w.call.member.holdsWaiters() {
		w.call.member.heldWaits = append(w.call.member.heldWaits, w.enter)
		return
	}
	w.replica = r
	switch {
	case w.withdrawn:
		w.reply.Outcome = replica.NotLeader
		w.Answer(nil)
	case w.call.Write && r.Numbers() && !w.call.session.Forwarded:
		w.timing = w.call.member.Node.BeginTiming()
		w.ofOrigin = r.Await(w, w.call.Command.Append(nil), w.ticket)
	default:
		now, _ := r.LeaderTime()
		w.direct = &kv.Waiter{Prepared: *w.call.Prepared, Wait: w.call.wait, Client: w, Ticket: w.ticket}
		w.call.member.Dispatcher.Waiters.Enter(w.direct, dispatch.Ticket(now))
	}
}

// leave asks for the end of the wait; see [replica.Replica.Leave].
func (w *waiter) leave(r *replica.Replica, expired bool) {
	switch {
	case w.ofOrigin != nil:
		r.Leave(w.ofOrigin, expired)
	case w.direct == nil: // still held, or has never entered
		w.withdrawn = true
	case expired && r.Paused():
		w.call.member.Node.BetweenCommands(r, func(r *replica.Replica) { w.leave(r, true) })
	case expired:
		w.call.member.Dispatcher.Waiters.Expire(w.direct)
	default:
		w.call.member.Dispatcher.Waiters.Leave(w.direct)
	}
}

// Attempt implements [kv.WaitingClient].
func (w *waiter) Attempt(command []byte, follows bool) {
	w.timing = w.call.member.Node.BeginTiming()
	switch {
	case !w.call.Write:
		read := w.replica.ReadWithin
		if w.call.readsHere(true) {
			read = w.replica.ReadHere
		}
		read(w, command, &replica.Allowance{Bytes: maxReplies, Shared: &w.call.member.unsent.allow})
	case follows:
		w.replica.ProposeNext(w, command)
	default:
		w.replica.Propose(w, command)
	}
}

// Finish takes the outcome of a direct attempt, or an event of the origin's wait.
func (w *waiter) Finish(reply replica.Reply) {
	if reply.Outcome == replica.Blocked {
		w.ticket, w.blockedAway = w.ofOrigin.Ticket, true
		w.Blocked(nil)
		return
	}
	if w.blockedAway {
		w.timing = w.call.member.Node.BeginTiming() // waiting is no latency
	}
	w.reply = reply
	w.call.member.Node.EndTiming(&w.timing, reply.Slot)
	if w.ofOrigin != nil {
		w.Answer(reply.Data)
	} else {
		w.call.member.Dispatcher.Waiters.Finish(w.direct, reply.Data)
	}
}

// Blocked implements [kv.WaitingClient].
func (w *waiter) Blocked(ids []byte) {
	if w.direct != nil {
		w.ticket = w.direct.Ticket
	}
	w.ids = ids
	w.events <- false
}

// Answer implements [kv.WaitingClient].
func (w *waiter) Answer(reply []byte) {
	w.reply.Data = reply
	if reply != nil && !kv.StillWaits(reply) && !wrongShard(reply) && !w.abandoned {
		w.call.served.Store(true)
		w.call.out.SetUnsent(len(reply))
		if w.call.Write {
			w.call.member.unsent.admit(reply, 0)
		}
	}
	w.events <- true
}

// Gone implements [kv.WaitingClient].
func (w *waiter) Gone() bool { return w.abandoned || w.call.conn.Gone() }

// lateAfter is the time without an answer after which a blocking call watches its client.
const lateAfter = 100 * time.Millisecond

// waitHere has the command wait at this member. Without a reply and a refusal, it has taken
// nothing.
func (b *blockingCall) waitHere() (reply []byte, refusal string) {
	fresh := b.Ticket == 0
	if refusal := b.member.refuseForDisk(&b.req.Request); refusal != "" && fresh {
		return nil, refusal
	}
	if fresh && b.member.needsScreening(&b.req.Request) {
		if refusal := b.screen(); refusal != "" {
			return nil, refusal
		}
	}
	w, view := &waiter{call: b, ticket: b.Ticket, events: make(chan bool, 2)}, b.member.Router.View()
	if !b.member.Node.Post(w.enter) {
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
		b.req.slot = w.reply.Slot
		b.req.timing = &w.timing
		b.req.ran = w.ran
		b.req.away = false
		b.logged = true
		return data, ""
	case outcome == replica.Overloaded && b.Ticket == 0:
		return nil, verdict.Overloaded
	case outcome == replica.NoLeader:
		return nil, b.member.noLeader()
	case w.timedOut && data == nil && (outcome == 0 || outcome == replica.Done):
		return replyNull, ""
	}
	b.pause(view)
	return nil, ""
}

// await waits for the answer. It withdraws the waiter when the call ends, or when the command
// belongs to another member. It returns false if the node or the patience ends first.
func (w *waiter) await() (answered bool) {
	b := w.call
	defer w.dropTimeout()
	for {
		select {
		case last := <-w.events:
			if last {
				return true
			}
			w.noteBlocked()
		case <-w.late:
			w.call.replies.letPushesPass()
			b.watch()
			if b.Write && w.moved == nil {
				w.locate()
			}
		case <-w.moved:
			w.locate()
		case <-w.expired:
			w.timedOut = w.timeout.confirmed
			w.withdraw()
		case <-w.cancelled:
			w.withdraw()
		case <-w.giveUpTimer:
			if !w.call.member.Node.BusyWithin(w.patience()) {
				return false
			}
			w.giveUpTimer = time.After(w.patience())
		case <-w.call.member.Node.Done():
			if len(w.events) == 0 {
				return false
			}
		}
	}
}

// noteBlocked shows the client as blocked, and starts its timeout.
func (w *waiter) noteBlocked() {
	b := w.call
	w.atLeader = true
	if !b.shown {
		w.late = nil // blocked does all that the timer would
	}
	b.blocked(w.ticket, w.ids)
	if !b.Deadline.IsZero() && !w.leaving && w.timeout == nil {
		w.timeout = b.member.timeouts.join(b.Deadline)
		w.expired = w.timeout.ended
	}
	w.locate()
}

func (w *waiter) dropTimeout() {
	if w.timeout != nil {
		w.call.member.timeouts.leave(w.timeout)
		w.timeout = nil
		w.expired = nil
	}
}

// locate follows the view. A pop keeps its wait during an election, because an attempt may be
// under way. A reader enters again, and so waits for the next leader like any read.
func (w *waiter) locate() {
	if w.leaving {
		return
	}
	view := w.call.member.Router.View()
	w.moved = view.Replaced()
	switch {
	case !w.call.waitsHere(view.Locate(w.call.Prepared)), !view.Known && !w.call.Write:
		w.withdraw()
	case view.Known && (w.atLeader || view.Leading): // a follower may hear a leader that it cannot reach
		w.giveUpTimer = nil
	default:
		w.losePatience()
	}
}

func (w *waiter) withdraw() {
	w.leaving = true
	w.cancelled = nil
	w.moved = nil
	w.dropTimeout()
	w.losePatience()
	expired := w.timedOut
	w.call.member.Node.Post(func(r *replica.Replica) { w.leave(r, expired) })
}

// losePatience limits the wait for the answer to a pop. The replica ends every other wait, and
// one that no leader has seen, a little earlier.
func (w *waiter) losePatience() {
	if w.giveUpTimer == nil && w.call.Write {
		w.giveUpTimer = time.After(w.patience())
	}
}

func (w *waiter) patience() time.Duration {
	return 2*w.call.member.Options.Replica.RequestTimeout + lateAfter
}

// abandon answers a call whose wait has no outcome. A pop stays in the replica, and any element
// that it has taken returns to its key.
func (w *waiter) abandon() (reply []byte, refusal string) {
	b := w.call
	err := w.call.member.Node.Do(func(r *replica.Replica) {
		w.abandoned = true
		w.leave(r, false)
	})
	if err == nil {
		w.call.member.Pool.Go(w.refundLater)
	}
	switch {
	case !b.Write:
		return nil, ""
	case err == nil && b.wait.Refundable() && !w.call.session.Forwarded:
		return nil, "CLUSTERDOWN no leader has answered in time; if the command has taken an element, it returns to its key unless this member stops first"
	}
	return replyUnknown, ""
}

// refundLater waits for the answer to an abandoned waiter.
func (w *waiter) refundLater() {
	for last := false; !last; {
		select {
		case last = <-w.events:
		case <-w.call.member.Node.Done():
			return
		}
	}
	if w.reply.Data != nil && !w.call.session.Forwarded {
		w.call.refund(w.reply.Data)
	}
}

func (m *Member) holdsWaiters() bool { return m.Dispatcher.Waiters.Draining() || m.unsent.overdrawn() }

// enterHeldWaits begins the waits that nothing holds any more. It runs on the event loop.
func (m *Member) enterHeldWaits(r *replica.Replica) {
	if len(m.heldWaits) == 0 || m.holdsWaiters() {
		return
	}
	held := m.heldWaits
	m.heldWaits = nil
	for _, enter := range held {
		enter(r)
	}
	m.Node.Post(func(*replica.Replica) {}) // the next round begins at once
}
