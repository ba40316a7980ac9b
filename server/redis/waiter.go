package redis

import (
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
	"diskv/server/route"
)

// waitersShare is the divisor of --max-memory for the blocked commands at a leader.
const waitersShare = 8

// waiter connects a blocking call with the [kv.Waiters] of this member. Its methods run on
// the loop.
type waiter struct {
	kv.Waiter
	call    *blockingCall
	replica *replica.Replica

	ids    []byte
	reply  replica.Reply // of the last attempt
	timing node.Timing   // the same
	// events carries false when the command blocks, and true when it has its answer.
	events chan bool
}

func (w *waiter) enter(r *replica.Replica) {
	srv := w.call.client.server
	if w.Write && srv.holdsWaiters() {
		srv.held = append(srv.held, w.enter)
		return
	}
	w.replica = r
	srv.waiters.Enter(&w.Waiter, time.Now().UnixMicro())
}

func (w *waiter) leave(*replica.Replica) { w.call.client.server.waiters.Leave(&w.Waiter) }

func (w *waiter) expire(*replica.Replica) { w.call.client.server.waiters.Expire(&w.Waiter) }

// Attempt implements [kv.WaitingClient].
func (w *waiter) Attempt(command []byte, follows bool) {
	w.timing = w.call.client.server.node.BeginTiming()
	switch {
	case !w.Write:
		w.replica.ReadWithin(w, command, &replica.Allowance{Bytes: maxReplies, Shared: &w.call.client.server.unsent.allow})
	case follows:
		w.replica.ProposeNext(w, command)
	default:
		w.replica.Propose(w, command)
	}
}

// Finish takes the outcome of an attempt.
func (w *waiter) Finish(reply replica.Reply) {
	w.reply = reply
	w.call.client.server.node.EndTiming(&w.timing, reply.Slot)
	w.call.client.server.waiters.Finish(&w.Waiter, reply.Data)
}

// Blocked implements [kv.WaitingClient].
func (w *waiter) Blocked(ids []byte) {
	w.ids = ids
	w.events <- false
}

// Answer implements [kv.WaitingClient].
func (w *waiter) Answer(reply []byte) {
	if w.reply.Data = reply; reply != nil && !kv.StillWaits(reply) && !wrongShard(reply) {
		w.call.served.Store(true)
		w.call.client.owes(len(reply))
	}
	w.events <- true
}

// Gone implements [kv.WaitingClient].
func (w *waiter) Gone() bool { return w.call.client.gone() }

func (srv *Server) holdsWaiters() bool { return srv.waiters.Draining() || srv.unsent.overdrawn() }

// followWaiters keeps the waiters with the replica's store and role.
func (srv *Server) followWaiters(r *replica.Replica) {
	if _, _, leading := r.Leader(); !srv.opts.Shardmaster() {
		srv.waiters.Follow(node.StoreOf(r), leading)
	}
}

// serveWaiters proposes the pops for the elements of this round, before any later command.
func (srv *Server) serveWaiters(r *replica.Replica) {
	busy := srv.waiters.Step()
	if held := srv.held; len(held) > 0 && !srv.holdsWaiters() {
		srv.held, busy = nil, true
		for _, submit := range held {
			submit(r)
		}
	}
	if busy {
		srv.node.Post(func(*replica.Replica) {}) // the next round begins at once
	}
}

// confirmation receives whether this member still leads and has applied all acknowledged writes.
type confirmation chan bool

var emptyQuery = (&kv.Command{User: kv.Member, Args: [][]byte{[]byte("SELECT"), []byte("0")}}).Append(nil)

func (c confirmation) ask(r *replica.Replica) { r.Read(c, emptyQuery) }

// Finish implements [node.Request].
func (c confirmation) Finish(reply replica.Reply) { c <- reply.Outcome == replica.Done }

// waitHere has the command wait at this member. Without a reply and a refusal, it has taken
// nothing.
func (b *blockingCall) waitHere() (reply []byte, refusal string) {
	srv, fresh := b.client.server, b.Ticket == 0
	if refusal := srv.tooFull(b.req); refusal != "" && fresh {
		return nil, refusal
	}
	w, view := &waiter{call: b, events: make(chan bool, 2)}, srv.router.View()
	w.Waiter = kv.Waiter{Prepared: *b.Prepared, Wait: b.wait, Client: w, Ticket: b.Ticket}
	if !srv.node.Post(w.enter) {
		return nil, "CLUSTERDOWN " + node.ErrStopped.Error() + "; the command was not executed"
	}
	answered, timedOut := b.await(w)
	switch outcome, data := w.reply.Outcome, w.reply.Data; {
	case b.Write && (!answered || outcome == replica.Unknown):
		return replyUnknown, ""
	case !answered:
	case data != nil && !wrongShard(data):
		b.req.slot, b.req.timing, b.req.away = w.reply.Slot, &w.timing, false
		return data, ""
	case outcome == replica.Overloaded && b.Ticket == 0:
		return nil, route.Overloaded
	case timedOut && data == nil && (outcome == 0 || outcome == replica.Done):
		return replyNull, ""
	default:
		b.pause(view)
	}
	return nil, ""
}

// await waits for the answer to a waiter, or for the end of the node. It withdraws a blocked
// waiter when the call ends, or when the command belongs to another member.
func (b *blockingCall) await(w *waiter) (answered, timedOut bool) {
	srv, confirmed := b.client.server, make(confirmation, 1)
	var cancelled, moved <-chan struct{}
	var timeout <-chan time.Time
	leave := func() {
		if cancelled, moved, timeout, confirmed = nil, nil, nil, nil; timedOut {
			srv.node.Post(w.expire)
		} else {
			srv.node.Post(w.leave)
		}
	}
	locate := func() {
		view := srv.router.View()
		if moved = view.Replaced(); !view.Locate(b.Prepared).Here {
			leave()
		}
	}
	for {
		select {
		case last := <-w.events:
			if last {
				return true, timedOut
			}
			b.blocked(w.Ticket, w.ids)
			if cancelled = b.ctx.Done(); !b.Deadline.IsZero() {
				timeout = time.After(time.Until(b.Deadline))
			}
			locate()
		case <-moved:
			locate()
		case <-timeout:
			srv.node.Post(confirmed.ask) // a deposed leader must not claim that the keys are empty
		case timedOut = <-confirmed:
			leave()
		case <-cancelled:
			leave()
		case <-srv.node.Done():
			if len(w.events) == 0 {
				return false, false
			}
		}
	}
}
