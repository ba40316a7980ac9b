package replica

import (
	"time"

	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/paxos"
	"diskv/replica/internal/sender"
)

// This file connects the replica with package sender, which makes the commands of this member's clients run
// once, whichever members lead meanwhile. The leader's side is in intake.go.

const (
	// DefaultPieceBytes is the default of Options.PieceBytes.
	DefaultPieceBytes = 1 << 20
	// WindowPieces bounds the pieces under way, because other commands wait behind them. A
	// command that fits into as many pieces goes through the log at once.
	WindowPieces = sender.WindowPieces
)

// replyTooLarge refuses an upload that would not fit into the smallest member.
const replyTooLarge = "-" + verdict.UploadExceedsMemory + "\r\n"

// Numbers reports whether the members of the group number their commands. Otherwise only a
// leader takes requests, and a change of the leader can leave their outcome unknown.
func (r *Replica) Numbers() bool {
	return r.machine.numbering != nil && r.levels.group >= release.Floor && r.shared()
}

// Submit requests the execution of a command at any member that [Replica.Serves]. The group
// executes it once, whichever members lead meanwhile. The caller must not change the command
// before its reply.
func (r *Replica) Submit(t Token, cmd []byte) {
	r.admitSubmitted(len(cmd))
	r.submitAlone(sender.Command{Token: t, Bytes: cmd})
}

// admitSubmitted decides on the pipeline that begins with a command of this size.
func (r *Replica) admitSubmitted(size int) {
	switch queued := r.sender.Bytes(); {
	case r.values.groupDown:
		r.refusal = NoLeader
	case !r.Serves():
		r.refusal = NotLeader
	case queued > 0 && queued+size > r.opts.MaxQueueBytes && !r.Splits(size):
		r.refusal = Overloaded
	default:
		r.refusal = 0
	}
}

// SubmitForGood is like Submit for a command that must not get lost. If the group
// [Replica.Numbers] its commands, this one waits for a leader without a limit.
func (r *Replica) SubmitForGood(t Token, cmd []byte) {
	r.refusal = 0
	r.submitAlone(sender.Command{Token: t, Bytes: cmd, ForGood: true})
}

// Splits reports whether [Replica.Submit] sends a command of this length in pieces. Later
// pipelines may then overtake the command, and the caller must bound the memory of such commands.
func (r *Replica) Splits(length int) bool {
	return length > WindowPieces*r.opts.PieceBytes && r.levels.group >= release.Floor && r.machine.numbering != nil
}

// submitAlone takes a command of any length.
func (r *Replica) submitAlone(c sender.Command) {
	if r.Splits(len(c.Bytes)) {
		r.submitLarge(c)
	} else {
		r.submit(c)
	}
}

// submit takes a command that goes through the log at once.
func (r *Replica) submit(c sender.Command) {
	c.Since = r.now.Mono
	switch {
	case r.refusal != 0:
		r.out.reply(c.Token, r.refusal, nil)
	case r.Numbers():
		r.sender.Add(c)
	default:
		r.intake.add(arrival{Request: c.Request(), token: c.Token})
	}
}

// submitLarge takes a command that goes in pieces.
func (r *Replica) submitLarge(c sender.Command) {
	c.Since = r.now.Mono
	switch most := r.workingMemory(); {
	case r.refusal != 0:
		r.out.reply(c.Token, r.refusal, nil)
	case most > sizing.MinWorking && int64(len(c.Bytes)) > most:
		r.out.reply(c.Token, Done, []byte(replyTooLarge))
	default:
		r.sender.AddLarge(c)
	}
}

// Wait is a blocking command of this member's client. It waits at the leader, which attempts
// it through the log. It holds no number, so it delays no other command. Its field Ticket is the
// place in the leader's line, once the token has got Blocked.
type Wait sender.Wait

// Await makes a blocking command wait at the leader. The group must be one that
// [Replica.Numbers] its commands. ticket is that of an earlier wait of the command, or 0.
//
// The token may get Blocked first. Its final outcome is Done with the command's reply, or Done
// without one after [Replica.Leave]. After NotLeader and NoLeader the command has taken nothing.
// A wait that a leader may have seen has no timeout, because only the log knows its end.
func (r *Replica) Await(t Token, cmd []byte, ticket int64) *Wait {
	w := r.sender.NewWait(r.now.Mono, t, cmd, ticket)
	switch {
	case r.values.groupDown:
		r.out.reply(t, NoLeader, nil)
	case r.Serves() && r.Numbers():
		r.sender.Await(w)
	default:
		r.out.reply(t, NotLeader, nil)
	}
	return (*Wait)(w)
}

// Leave asks for the end of a wait. expired means that its timeout has passed, so the leader
// makes a last attempt if the keys have elements. The outcome may be an element in any case.
func (r *Replica) Leave(w *Wait, expired bool) { r.sender.Leave((*sender.Wait)(w), expired) }

// senderFacts describes a replica that has a log.
func (r *Replica) senderFacts() sender.Facts {
	return sender.Facts{
		Now: r.now.Mono, Ballot: r.core.Promised(), HasLeader: r.hasLeader, Applied: r.core.Applied(),
		Origins: r.machine.origins(), MidSlot: !r.exec.whole(), Suspect: r.suspect(),
	}
}

// relay passes the sender's new requests to the leader.
func (r *Replica) relay() {
	if r.sender.Idle() {
		return
	}
	f, room := r.senderFacts(), int64(0)
	if r.sender.Register(&f) {
		r.out.warn("another process has taken the place of this member's origin: only one process may run as this member")
	}
	if r.sender.Uploading() {
		room = sizing.Needed(r.memory.room(r.Members().Voters), r.levels.group) / 2 // uploads do not grow with the level
	}
	for _, m := range r.sender.Relay(make([]paxos.Requests, 0, 1), &f, room) {
		if r.leading {
			r.onRequests(r.id.Index, m)
			r.sender.Recycle(m)
		} else {
			r.out.send(r.leader, m)
		}
	}
}

// patienceEnd returns the latest time of arrival of a request that has waited too long. A leader
// may take one request timeout to fail, and its successor another. ok is false while the origin
// or the group makes progress.
func (r *Replica) patienceEnd() (limit time.Duration, ok bool) {
	timeout := 2 * r.opts.RequestTimeout
	limit, ok = r.requestTimeouts.limit(r.now.Mono, timeout)
	return limit, ok && r.sender.ProgressAt() < r.now.Mono-timeout
}

// tickSender ends the requests that this member cannot serve any more, or not in time.
func (r *Replica) tickSender() {
	f := r.senderFacts()
	limit, impatient := r.patienceEnd()
	switch {
	case !r.Serves():
		r.sender.RefuseUnsent(&f, r.now.Mono+1, sender.NotLeader)
	case impatient:
		r.sender.RefuseUnsent(&f, limit, sender.NoLeader)
	}
	if impatient {
		r.sender.GiveUpNumbered(limit)
	}
	r.sender.ConfirmReplies(&f)
}

var senderOutcomes = [...]Outcome{
	sender.Done: Done, sender.NotLeader: NotLeader, sender.NoLeader: NoLeader, sender.Unknown: Unknown, sender.Blocked: Blocked,
}

// Answer implements [sender.Clients].
func (o *outbox) Answer(token any, r sender.Result) {
	o.answer(Reply{Token: token, Outcome: senderOutcomes[r.Outcome], Data: r.Reply, Slot: r.Slot})
}
