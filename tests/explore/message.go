package explore

import (
	"fmt"
	"strings"

	"diskv/paxos"
)

// send adds messages to a set, in the form in which they travel.
func (w *world) send(set []uint16, messages []paxos.Envelope) []uint16 {
	for _, e := range messages {
		for _, c := range w.carried(e) {
			set = insert(set, w.messageNumber(w.fault.touch(c)))
		}
	}
	return set
}

// carried returns the messages that travel for e. It omits and simplifies some messages,
// but that cannot hide a second choice:
//
//   - PreVote and PreVoteReply are not binding. A timeout counts as a won pre-vote.
//   - A Nack makes its receiver give up and use a higher round. Timeouts do the same.
//   - There are no reads, so all rounds are zero. A HeartbeatAck then matters only if it
//     reports a gap.
//   - An Accept with a commit index equals an Accept without one, followed by a Heartbeat
//     with it. These two travel instead, which makes far fewer different messages. The
//     exception is a search with lost disks or new members, because a recovering member takes
//     only chosen entries from an Accept.
func (w *world) carried(e paxos.Envelope) []paxos.Envelope {
	switch m := e.Message.(type) {
	case paxos.PreVote, paxos.PreVoteReply, paxos.Nack:
		return nil
	case paxos.Accept:
		m.Round = 0
		if w.losses+w.joiners > 0 || m.Commit == 0 {
			e.Message = m
			break
		}
		beat := e
		beat.Message = paxos.Heartbeat{Ballot: m.Ballot, Commit: m.Commit}
		m.Commit = 0
		e.Message = m
		return []paxos.Envelope{e, beat}
	case paxos.Heartbeat:
		m.Round = 0
		e.Message = m
	case paxos.HeartbeatAck:
		if !m.Gap {
			return nil
		}
		m.Round = 0
		e.Message = m
	}
	return []paxos.Envelope{e}
}

// spent reports whether e can no longer affect its receiver. The receiver has durably
// promised ballot b and will not lose its disk. The search drops such messages, so that
// they do not distinguish states.
func spent(e paxos.Envelope, b paxos.Ballot, candidate bool) bool {
	if e.Vector[e.To].Epoch != 0 {
		return false // it may tell the receiver its epoch
	}
	switch m := e.Message.(type) {
	case paxos.Prepare:
		return m.Ballot.Less(b) // refused
	case paxos.Accept:
		return m.Ballot.Less(b)
	case paxos.Heartbeat:
		return m.Ballot.Less(b)
	// The other types are for a candidate or leader under this ballot, and no ballot is
	// used twice.
	case paxos.Promise:
		return m.Ballot.Less(b) || m.Ballot == b && !candidate
	case paxos.Accepted:
		return m.Ballot.Less(b)
	case paxos.HeartbeatAck:
		return m.Ballot.Less(b)
	case paxos.Progress:
		return m.Ballot.Less(b)
	case paxos.RejoinRequest:
		return m.Ballot.Less(b)
	}
	return false
}

func showEntry(e paxos.Entry) string {
	switch e.Kind {
	case paxos.KindNoop:
		return fmt.Sprintf("%d=noop", e.Slot)
	case paxos.KindRejoin:
		j, err := paxos.DecodeRejoin(e.Value)
		if err != nil {
			return fmt.Sprintf("%d=%v", e.Slot, err)
		}
		return fmt.Sprintf("%d=rejoin(%d,%s)", e.Slot, j.Replica, showIncarnation(j.Incarnation))
	case paxos.KindChange:
		ch := changeIn(e)
		return fmt.Sprintf("%d=change(%d:%v)", e.Slot, ch.Number, ch.Voters)
	}
	return fmt.Sprintf("%d=%s", e.Slot, e.Value)
}

func showIncarnation(l paxos.Incarnation) string { return fmt.Sprintf("%d/%d", l.Epoch, l.Nonce) }

func showEntries(entries []paxos.Entry, ballots bool) string {
	var b strings.Builder
	for _, e := range entries {
		b.WriteString(" " + showEntry(e))
		if ballots {
			fmt.Fprintf(&b, "@%v", e.Ballot)
		}
	}
	return b.String()
}

// showMessage describes a message with nearly all details that affect its receiver. A
// script names a message by the start of this description.
func showMessage(e paxos.Envelope) string {
	var s string
	switch m := e.Message.(type) {
	case paxos.Prepare:
		s = fmt.Sprintf("prepare %v from %d", m.Ballot, m.From)
	case paxos.Promise:
		s = fmt.Sprintf("promise %v from %d commit %d:%s", m.Ballot, m.From, m.Commit, showEntries(m.Entries, true))
	case paxos.Accept:
		s = fmt.Sprintf("accept %v commit %d:%s", m.Ballot, m.Commit, showEntries(m.Entries, false))
	case paxos.Accepted:
		s = fmt.Sprintf("accepted %v through %d", m.Ballot, m.Through)
	case paxos.Heartbeat:
		s = fmt.Sprintf("heartbeat %v commit %d", m.Ballot, m.Commit)
	case paxos.HeartbeatAck:
		s = fmt.Sprintf("gap %v after %d", m.Ballot, m.Held)
	case paxos.Progress:
		s = fmt.Sprintf("progress %v held %d", m.Ballot, m.Held)
		if m.Gap {
			s += " gap"
		}
	case paxos.RejoinNotice:
		s = fmt.Sprintf("rejoin-notice %v epoch %d, chosen %s", m.Ballot, m.Epoch, showIncarnation(m.Chosen))
	case paxos.RejoinRequest:
		s = fmt.Sprintf("rejoin-request %v prev %d", m.Ballot, m.Prev)
	default:
		s = fmt.Sprintf("%T", m)
	}
	s = fmt.Sprintf("%d->%d %s", e.From, e.To, s)
	if e.Incarnation.Epoch != 0 || e.Incarnation.Nonce != uint64(e.From)+1 {
		s += " as " + showIncarnation(e.Incarnation)
	}
	for id, l := range e.Vector {
		if l.Epoch != 0 {
			s += fmt.Sprintf(" knows %d as %s", id, showIncarnation(l))
		}
	}
	return s
}
