// Package dispatch connects the requests of origins with the blocked commands of a leader.
//
// An element that is pushed for a blocked client belongs to that client. If the pop were only proposed after
// the push is applied, a later command could take the element first, and each pop would cost a second sync. So
// the leader shows each request to a [Dispatcher] before it gets a slot, and the pops for a push share its slot.
//
// The replica knows no commands, and [kv.Waiters] knows no log: this package is their only connection. It is as
// deterministic as both, and is exported so that the server and the simulation can share it.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package dispatch

import (
	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/replica"
)

// Dispatcher implements [replica.Dispatcher] for a key/value store. After each Output the driver
// calls Follow, gives each token with a method Finish its reply, and calls Step.
type Dispatcher struct {
	// The rules of the leader for the commands of other members.
	FewReplicas  bool   // see [kv.Command]
	LowDiskError string // the error for growing writes; empty: none

	// HandOver means that this leader's disk is low, but that it refuses nothing, because another member will soon lead.
	// Requests wait for that member if the disk has no space for them.
	HandOver bool

	// Waiters has all blocked commands of this member. The driver may add its own.
	Waiters *kv.Waiters

	replica  *replica.Replica
	store    *kv.Store
	space    logSpace
	rewrites rewrites
}

var (
	_ replica.Dispatcher   = (*Dispatcher)(nil)
	_ replica.UploadScreen = (*Dispatcher)(nil)
)

// New returns a dispatcher whose waiters may take limit bytes.
func New(limit int64) *Dispatcher {
	d := &Dispatcher{Waiters: kv.NewWaiters(limit)}
	d.Waiters.Lags = func() bool { return d.replica.Applied() < d.replica.Commit() }
	return d
}

// Follow sets the replica and its present store.
func (d *Dispatcher) Follow(r *replica.Replica, store *kv.Store) {
	_, _, leading := r.Leader()
	d.replica = r
	d.store = store
	if d.LowDiskError == "" {
		store.EndLowDisk()
	}
	d.space.applied = store.LoggedBytes()
	d.Waiters.Follow(store, leading)
}

// Measured takes the free bytes of the fullest disk that a write needs, or 0 if they are not known, and --min-free-bytes.
func (d *Dispatcher) Measured(free, least int64) {
	d.space.measured(free, least)
	if d.store != nil {
		d.rewrites.measured(d.freeForRewrites(free), least, d.space.left().ForWrites, d.store.Values())
	}
}

// Step attempts the waiters whose elements are in the state. busy means that the driver should
// call Output again at once.
func (d *Dispatcher) Step() (busy bool) {
	if !d.replica.Paused() {
		busy = d.Waiters.Step()
	}
	return busy || d.replica.HasRequests()
}

// Holds implements [replica.Dispatcher].
func (d *Dispatcher) Holds() bool {
	return d.Waiters.Draining() || d.Waiters.Owes() || d.AwaitsSuccessor()
}

// AwaitsSuccessor reports whether requests wait for the end of a handover.
func (d *Dispatcher) AwaitsSuccessor() bool { return d.HandOver && !d.takesAnyWrite() }

// takesAnyWrite reports whether a low disk has space for writes that nobody examines. A short one may rewrite a large value file.
func (d *Dispatcher) takesAnyWrite() bool {
	return d.space.takesUploads() && (d.store == nil || !d.store.Values().Active())
}

// Waiting implements [replica.Dispatcher].
func (d *Dispatcher) Waiting() (some, due bool) { return d.Waiters.Waiting() }

// Screen implements [replica.Dispatcher].
func (d *Dispatcher) Screen(entry []byte) (replacement, refusal []byte) {
	if !d.FewReplicas && d.LowDiskError == "" {
		return nil, nil
	}
	head, command, _ := origin.Cut(entry)
	p, ok := kv.PrepareEncoded(command)
	if !ok || p.Command.Purpose == kv.ForRefund {
		return nil, nil
	}
	if isLoggedRead(&p, head) {
		d.space.passed += int64(p.Command.Size())
		return nil, nil
	}
	p.Command.LowDisk = p.Command.LowDisk || d.LowDiskError != "" && p.TakesLowDiskStamp()
	p.Command.FewReplicas = p.Command.FewReplicas || d.FewReplicas
	if text := d.refuseForDisk(&p); text != "" {
		return nil, resp.AppendError(nil, text)
	}
	d.space.passed += int64(len(command))
	if !p.Command.LowDisk && !d.FewReplicas {
		return nil, nil
	}
	return p.Command.Append(nil), nil
}

// isLoggedRead reports whether a command is a read that a pipeline has in the log. Its refusal would come too late for the
// deletion behind it. The read of a session joins a run only after its own member has screened it.
func isLoggedRead(p *kv.Prepared, head origin.Head) bool {
	cmd := &p.Command
	return !p.Write && (!cmd.Session.IsValid() || head.Step != 0 || cmd.OpensCount || cmd.Counted)
}

// refuseForDisk returns the error for a write that must stay out of the log, or "".
func (d *Dispatcher) refuseForDisk(p *kv.Prepared) string {
	switch {
	case d.LowDiskError == "":
		return ""
	case p.Grows && !p.TakesLowDiskStamp():
		return d.LowDiskError
	case !d.hasStore():
		return ""
	}
	left := d.space.left()
	left.NoRewrites = d.rewrites.refused()
	if !p.Command.LowDisk && !left.NoRewrites && int64(p.Command.Size()) <= left.ForWrites {
		return ""
	}
	now, _ := d.replica.LeaderTime()
	return d.store.RefuseOnLowDisk(p.Command.Append(nil), now, left)
}

// MayBeIdle is [kv.Store.MayBeIdle] for a write of this member's own client, while a disk is low.
func (d *Dispatcher) MayBeIdle(command []byte) bool {
	if !d.examinesIdle(command) {
		return false
	}
	now, _ := d.replica.LeaderTime()
	return d.store.MayBeIdle(command, now)
}

// AdmitIdle is [kv.Store.AdmitIdle] for such a write.
func (d *Dispatcher) AdmitIdle(command []byte) (refusal string) {
	if !d.hasStore() {
		return ""
	}
	now, _ := d.replica.LeaderTime()
	return d.store.AdmitIdle(command, now)
}

// hasStore reports whether the store can run a command now. A snapshot may have replaced it since Follow.
func (d *Dispatcher) hasStore() bool {
	return d.store != nil && !d.replica.Paused() && d.store.Slot() >= uint64(d.replica.Applied())
}

// ScreenUpload implements [replica.UploadScreen]. It takes every large command for a growing write.
func (d *Dispatcher) ScreenUpload() (refusal []byte) {
	switch {
	case d.LowDiskError != "":
		return resp.AppendError(nil, d.LowDiskError)
	case !d.space.takesUploads():
		return []byte(errUploadTooLarge)
	case d.FewReplicas:
		return resp.AppendError(nil, verdict.NoReplicas)
	}
	return nil
}

// Proposed implements [replica.Dispatcher].
func (d *Dispatcher) Proposed(command []byte, last bool) {
	if some, _ := d.Waiters.Waiting(); !some {
		return
	}
	if p, ok := kv.PrepareEncoded(command); ok {
		d.Waiters.Proposed(&p, last)
	}
}

// Enter implements [replica.Dispatcher].
func (d *Dispatcher) Enter(at *replica.Waiter) {
	w := &waiter{dispatcher: d, at: at, last: replica.Reply{Outcome: replica.Done}}
	at.Entry = w
	p, ok := kv.PrepareEncoded(at.Command)
	switch {
	case !ok || !p.Blocks() || !p.Write:
		w.Answer(resp.AppendError(nil, "ERR the leader cannot wait for this command: run the same release on every member"))
	case p.Grows && d.LowDiskError != "" && at.Ticket == 0 && !p.OnlyMoves():
		w.Answer(resp.AppendError(nil, d.LowDiskError))
	default:
		p.Command.FewReplicas = p.Command.FewReplicas || d.FewReplicas
		w.Waiter = kv.Waiter{Prepared: p, Wait: p.Wait(), Client: w, Ticket: at.Ticket}
		now, _ := d.replica.LeaderTime()
		d.Waiters.Enter(&w.Waiter, Ticket(now))
	}
}

// Ticket returns the time for [kv.Waiters.Enter] at a log time.
func Ticket(logTime int64) int64 { return logTime / 1000 }

// Leave implements [replica.Dispatcher].
func (d *Dispatcher) Leave(at *replica.Waiter, expired bool) {
	if w := &at.Entry.(*waiter).Waiter; expired {
		d.Waiters.Expire(w)
	} else {
		d.Waiters.Leave(w)
	}
}

// waiter is the [kv.WaitingClient] of an origin's wait, and the token of its attempts.
type waiter struct {
	kv.Waiter
	dispatcher *Dispatcher
	at         *replica.Waiter
	last       replica.Reply // see [replica.Replica.EndWait]
}

func (w *waiter) Attempt(command []byte, follows bool) {
	w.dispatcher.replica.Attempt(w.at, w, command, follows)
}

// Finish takes the outcome of an attempt.
func (w *waiter) Finish(reply replica.Reply) {
	if len(reply.Data) == 0 {
		reply.Data = nil
	}
	if reply.Data == nil || !w.Command.Waiting || !kv.StillWaits(reply.Data) {
		w.last = reply
	}
	w.dispatcher.Waiters.Finish(&w.Waiter, reply.Data)
}

func (w *waiter) Blocked([]byte) {
	w.dispatcher.replica.Block(w.at, w.Ticket)
}

func (w *waiter) Answer(reply []byte) {
	w.last.Data = reply
	w.dispatcher.replica.EndWait(w.at, w.last)
}

// Gone asks the token of a client at this member. Other members return the elements themselves.
func (w *waiter) Gone() bool {
	client, ok := w.at.Token.(interface{ Gone() bool })
	return ok && client.Gone()
}
