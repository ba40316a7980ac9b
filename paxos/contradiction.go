package paxos

import "fmt"

// A member whose machine was rolled back has forgotten its votes, and may have decided slots a second
// time. Its messages then do not fit the state of the others. Taking such a message would break an
// invariant, and one old copy would end each healthy member in turn. So the core checks a message
// first, drops it, and names its sender.

// Contradiction is a message that no correct member of this group can have sent.
type Contradiction struct {
	From        ReplicaID
	Incarnation Incarnation // of the sender's disk
	Why         string      // what the sender did, such as "accepted slot 9 ..."
}

// maxRoundLeap is more elections than any member can have missed. The bound keeps rounds from
// overflowing.
const maxRoundLeap = 1 << 40

// contradiction returns what is impossible about a message, or an empty string.
func (c *Core) contradiction(e Envelope) string {
	var ballot Ballot
	var entries []Entry
	switch m := e.Message.(type) {
	case PreVoteReply:
		ballot = m.Promised
	case Prepare:
		ballot = m.Ballot
	case Promise:
		ballot, entries = m.Ballot, m.Entries
	case Nack:
		ballot = m.Promised
	case Heartbeat:
		ballot = m.Ballot
	case Lease:
		ballot = m.Ballot
	case Accept:
		ballot, entries = m.Ballot, m.Entries
		if s, found := c.overrules(m); found {
			return fmt.Sprintf("proposed another value under ballot %v for slot %d, which is chosen", m.Ballot, s)
		}
	case Accepted:
		// Above a barrier the member may know slots that later voters have chosen.
		if c.role == Leader && m.Ballot == c.term && c.lead.barrier == 0 && m.Through > c.held {
			return fmt.Sprintf("accepted slot %d under ballot %v, which was proposed up to slot %d", m.Through, m.Ballot, c.held)
		}
	}
	if ballot.Round > c.maxRound && ballot.Round-c.maxRound > maxRoundLeap {
		return fmt.Sprintf("named ballot %v, and the highest known round is %d", ballot, c.maxRound)
	}
	for i := range entries {
		if entries[i].Kind != KindRejoin {
			continue
		}
		if _, err := DecodeRejoin(entries[i].Value); err != nil {
			return fmt.Sprintf("sent an invalid value for slot %d: %v", entries[i].Slot, err)
		}
	}
	return ""
}

// overrules returns a chosen slot for which an Accept has another value. That is no fault of a
// deposed leader, which a recovering replica may not recognize.
func (c *Core) overrules(m Accept) (Slot, bool) {
	if m.Ballot.Less(c.promised) {
		return 0, false
	}
	for _, e := range m.Entries {
		if e.Slot > c.commit || !c.votes() && e.Slot > m.Commit {
			break
		}
		if old := c.window.get(e.Slot); old != nil && !sameValue(old.Entry, e) {
			return e.Slot, true
		}
	}
	return 0, false
}

// usurps reports whether a message claims a leadership that nobody can have won. The only voter then
// is an old copy itself, and must not add the slots of its group to those that it has chosen alone.
func (c *Core) usurps(m Message) bool {
	switch m.(type) {
	case Prepare, Accept, Heartbeat, Lease:
		return c.members.Leaving == 0 && c.SoleVoter()
	}
	return false
}
