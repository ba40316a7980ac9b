package sender

import (
	"maps"
	"slices"
	"time"

	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/reuse"
)

// Wait is a blocking command of a client.
type Wait struct {
	// Ticket is the place in the leader's line, once the token has got Blocked.
	Ticket int64

	token   any
	command []byte
	number  uint64
	since   time.Duration
	sent    bool
}

// waits holds the blocking commands of an origin. With a number, such a command would hold up all later
// ones. So it waits at the leader, which attempts it through the log when its keys have elements. An attempt may
// be chosen after its leader has gone, and would take an element for a client that waits elsewhere by then.
// A fence prevents that: it is a numbered command that voids the attempts of all earlier waits.
//
// A sent wait ends in one of three ways. The member applies a successful attempt, or the leader
// reports that all attempts have failed, or the member applies a later fence. So the origin
// always learns whether the wait has taken an element.
type waits struct {
	all    map[uint64]*Wait
	unsent []*Wait
	leaves []paxos.Request // not sent yet
	last   uint64          // number of the newest wait

	fence   uint64 // number of the last applied fence
	fencing uint64 // number of the fence under way; 0: none
}

// NewWait returns the next wait. ticket is that of an earlier wait of the command, or 0.
func (s *Sender) NewWait(now time.Duration, token any, command []byte, ticket int64) *Wait {
	s.waits.last++
	return &Wait{Ticket: ticket, token: token, command: command, number: s.waits.last, since: now}
}

// Await begins a new wait.
func (s *Sender) Await(w *Wait) {
	s.waits.all[w.number] = w
	s.waits.unsent = append(s.waits.unsent, w)
}

// Leave asks for the end of a wait. expired asks the leader for a last attempt.
func (s *Sender) Leave(w *Wait, expired bool) {
	switch ws := &s.waits; {
	case ws.all[w.number] != w:
	case !w.sent:
		ws.unsent = slices.DeleteFunc(ws.unsent, func(other *Wait) bool { return other == w })
		s.endWait(w.number, Result{Outcome: NotLeader})
	case expired:
		ws.leaves = append(ws.leaves, paxos.Request{Kind: paxos.RequestExpire, Wait: w.number})
	default:
		ws.leaves = append(ws.leaves, paxos.Request{Kind: paxos.RequestLeave, Wait: w.number})
	}
}

// HasWaits reports whether a wait has no outcome yet.
func (s *Sender) HasWaits() bool { return len(s.waits.all) > 0 }

// TokenOfWait returns the token of the wait with a number, or nil if that has ended.
func (s *Sender) TokenOfWait(number uint64) any {
	if w := s.waits.all[number]; w != nil {
		return w.token
	}
	return nil
}

// relayWaits adds the new waits and leaves to the stream. New waits follow the fence, which
// therefore ends every sent one.
func (s *Sender) relayWaits() {
	ws := &s.waits
	if ws.fencing != 0 {
		return
	}
	for _, q := range ws.leaves {
		s.stream.add(q)
	}
	for _, w := range ws.unsent {
		w.sent = true
		s.stream.add(paxos.Request{Kind: paxos.RequestWait, Wait: w.number, Fence: ws.fence, Ticket: w.Ticket, Command: w.command})
	}
	ws.leaves, ws.unsent = reuse.Emptied(ws.leaves), reuse.Emptied(ws.unsent)
}

// onNotice handles an event of a wait at the leader.
func (s *Sender) onNotice(n paxos.Notice) {
	w := s.waits.all[n.Wait]
	switch {
	case w == nil || !w.sent:
	case n.Kind == paxos.NoticeBlocked:
		w.Ticket = n.Ticket
		s.cfg.Clients.Answer(w.token, Result{Outcome: Blocked})
	case n.Kind == paxos.NoticeDropped:
		s.endWait(n.Wait, Result{Outcome: NotLeader})
	case len(n.Reply) == 0:
		s.endWait(n.Wait, Result{Outcome: Done})
	default:
		s.endWait(n.Wait, Result{Outcome: Done, Reply: n.Reply})
	}
}

// endWait gives a wait its final reply. It reports false if the wait had ended before.
func (s *Sender) endWait(number uint64, r Result) bool {
	w := s.waits.all[number]
	if w != nil {
		delete(s.waits.all, number)
		s.cfg.Clients.Answer(w.token, r)
	}
	return w != nil
}

// beginFence begins a fence if a wait of the ended round is open.
func (s *Sender) beginFence(f *Facts) {
	if ws := &s.waits; ws.fencing == 0 && len(ws.all) > len(ws.unsent) {
		ws.fencing = s.numberOwn(f, origin.Fence)
	}
}

// finishFence ends the sent waits once their fence is applied.
func (s *Sender) finishFence() {
	if ws := &s.waits; ws.fencing != 0 && ws.fencing <= s.answered {
		ws.fence, ws.fencing = ws.fencing, 0
		s.endSentWaits(NotLeader)
	}
}

func (s *Sender) endSentWaits(o Outcome) {
	ws := &s.waits
	for _, number := range slices.Sorted(maps.Keys(ws.all)) {
		if ws.all[number].sent {
			s.endWait(number, Result{Outcome: o})
		}
	}
	ws.leaves = nil
}

// refuseUnsentWaits ends the unsent waits that arrived before limit.
func (s *Sender) refuseUnsentWaits(limit time.Duration, o Outcome) {
	ws := &s.waits
	for len(ws.unsent) > 0 && ws.unsent[0].since < limit {
		s.endWait(ws.unsent[0].number, Result{Outcome: o})
		ws.unsent = reuse.DropFirst(ws.unsent, 1)
	}
}
