package replica

import (
	"maps"
	"slices"

	"diskv/internal/state/origin"
	"diskv/paxos"
)

// A blocked command waits at the leader, because only the leader can put its pop directly behind a push. A
// wait belongs to the round of its origin's stream, and ends with it: the leader could not deliver an element
// to a member that it does not reach. The [Dispatcher] decides when a wait is attempted.

// Waiter is a [Wait] at the leader.
type Waiter struct {
	Command []byte
	Ticket  int64 // from an earlier leader, or 0
	Token   Token // of the wait if it belongs to this member, otherwise nil
	Entry   any   // for the dispatcher

	stream        *stream
	number, fence uint64
}

// stepWaiter begins or ends a wait. own is the token of this member's wait with that number, if any.
func (in *intake) stepWaiter(s *stream, q paxos.Request, own Token) {
	d, w := in.dispatcher, s.waiters[q.Wait]
	switch {
	case d == nil:
		s.notify(paxos.Notice{Kind: paxos.NoticeDropped, Wait: q.Wait})
	case q.Kind == paxos.RequestWait && w == nil:
		w = &Waiter{Command: q.Command, Ticket: q.Ticket, stream: s, number: q.Wait, fence: q.Fence}
		if s.member == in.self {
			w.Token = own
		}
		s.waiters[q.Wait] = w
		d.Enter(w)
	case q.Kind != paxos.RequestWait && w != nil:
		d.Leave(w, q.Kind == paxos.RequestExpire)
	}
}

func (in *intake) dropWaiters(s *stream) {
	waiters := s.waiters
	s.waiters = nil
	for _, number := range slices.Sorted(maps.Keys(waiters)) {
		in.dispatcher.Leave(waiters[number], false)
	}
}

func (s *stream) notify(n paxos.Notice) {
	if !s.ended {
		s.notices, s.owesAnswer = append(s.notices, n), true
	}
}

// Attempt proposes a command for a waiter, like [Replica.Propose], or with follows like
// [Replica.ProposeNext]. The reply is empty if the origin has fenced the wait. A waiter may have
// one attempt at a time.
func (r *Replica) Attempt(w *Waiter, t Token, cmd []byte, follows bool) {
	h := origin.Head{Kind: origin.Attempt, Origin: origin.ID(w.stream.Origin), Number: w.number, Seen: w.fence}
	if !follows {
		r.admitProposal(len(cmd))
	}
	r.proposals.add(command{token: t, bytes: h.Append(nil, cmd), since: r.now.Mono, follows: follows, awaitedBy: paxos.Only(w.stream.member)})
}

// Block tells the origin of a waiter that it has to wait, and its place in the line.
func (r *Replica) Block(w *Waiter, ticket int64) {
	w.stream.notify(paxos.Notice{Kind: paxos.NoticeBlocked, Wait: w.number, Ticket: ticket})
}

// EndWait ends a waiter that has no attempt under way. last is the outcome of the attempt that
// ends it. Without such an attempt it is Done, has no slot, and may have a reply of the dispatcher.
func (r *Replica) EndWait(w *Waiter, last Reply) {
	s := w.stream
	delete(s.waiters, w.number)
	switch {
	case s.ended:
	case last.Outcome == Unknown || last.Slot != 0 && len(last.Data) == 0:
		r.intake.endStream(s) // only a fence can settle the wait
	case last.Outcome != Done:
		s.notify(paxos.Notice{Kind: paxos.NoticeDropped, Wait: w.number})
	case last.Slot == 0 || origin.Missed(last.Data): // the origin finds other replies in the log
		s.notify(paxos.Notice{Kind: paxos.NoticeLeft, Wait: w.number, Reply: last.Data})
	}
}
