package replica

import (
	"fmt"
	"strings"
	"time"

	"diskv/paxos"
)

// diskStates has the last sighting of every member's disk. A group without a leader may only be electing one,
// may wait for a machine, or may have lost too many disks for good. An operator must act differently in each
// case. So a replica infers the state of the sender's disk from each message, and names it when it waits.
type diskStates [paxos.MaxReplicas]sighting

// sighting is the state of a member's disk at the time of a message.
type sighting struct {
	at    time.Duration
	state memberState
}

// memberState is the state of a member's disk.
type memberState uint8

const (
	unheard    memberState = iota // nothing is known
	intact                        // it votes
	recovering                    // it lost its disk and does not vote
	unformed                      // it waits for the group to form
	restored                      // it has the data of a backup, and waits for the others
	unread                        // it cannot read its disk, and keeps it for now
)

// record notes the state of the sender's disk from a message. replaced means that the group knows
// another disk in the sender's place.
func (ro *diskStates) record(now time.Duration, e *paxos.Envelope, replaced bool) {
	s := sighting{at: now, state: intact}
	switch m := e.Message.(type) {
	case paxos.FormHello:
		s.state = unformed
		if e.Cluster != 0 {
			s.state = restored
		}
		if m.Recovering || replaced {
			s.state = recovering
		}
		if isUnreadable(e, m) && (!replaced || e.Incarnation.Nonce == unknownNonce) {
			s.state = unread
		}
	case paxos.Progress, paxos.RejoinRequest:
		s.state = recovering
	case paxos.SnapshotAck, paxos.Lease, paxos.FormStored, paxos.Report, paxos.Profile, paxos.Standing, paxos.Receipt, paxos.MemberNotice,
		paxos.RejoinNotice, paxos.Remembered, paxos.Joined:
		return // voters and recovering members send it
	}
	ro[e.From] = s
}

// present returns the present knowledge of all disks, with the state of the own one. After a silence
// a state is unknown, unless the member had lost its disk.
func (ro *diskStates) present(now time.Duration, self paxos.ReplicaID, own memberState) diskStates {
	const fresh = 2 * time.Second
	all := *ro
	for i := range all {
		if s := &all[i]; s.state != recovering && now-s.at > fresh {
			s.state = unheard
		}
	}
	all[self] = sighting{at: now, state: own}
	return all
}

// census has the numbers of the voters, by the state of their disks.
type census [unread + 1][]int

func (ro *diskStates) census(voters paxos.Members) (c census) {
	for id := range voters.All() {
		c[ro[id].state] = append(c[ro[id].state], int(id))
	}
	return c
}

// describe appends a description of the voters in a state, if there are any.
func (c census) describe(dst []string, s memberState, does, do string) []string {
	if len(c[s]) == 0 {
		return dst
	}
	return append(dst, describeMembers(c[s], does, do))
}

// notUnformed describes the voters that do not wait for the group to form.
func (c census) notUnformed() []string {
	out := c.describe(nil, unheard, "is not heard: start it", "are not heard: start them")
	out = c.describe(out, intact, "is in a group that has formed", "are in a group that has formed")
	out = c.describe(out, restored, "was restored from a backup: restore this member too", "were restored from a backup: restore this member too")
	out = c.describe(out, unread, "cannot read its disk", "cannot read their disks")
	return c.describe(out, recovering, "lost its disk", "lost their disks")
}

// whyNoLeader gives the likely reason for which a group has no leader.
func (c census) whyNoLeader(voters paxos.Members) string {
	if len(c[intact]) >= voters.Quorum() {
		return "an election is under way"
	}
	return fmt.Sprintf("fewer than %d of %d members can be reached, or an election is under way", voters.Quorum(), voters.Size())
}

// missing describes the voters that have their data, that lost their disks and that are not heard. It also
// states the quorum. dispensable has the partner without which this member could go on.
func (c census) missing(voters, dispensable paxos.Members) string {
	out := c.describe(nil, intact, "has its data", "have their data")
	out = c.describe(out, recovering, "lost its disk", "lost their disks")
	out = c.describe(out, unread, "cannot read its disk", "cannot read their disks")
	out = c.describe(out, unheard, "is not heard", "are not heard")
	out = c.describe(out, unformed, "is empty", "are empty")
	out = c.describe(out, restored, "was restored and does not vote yet", "were restored and do not vote yet")
	for partner := range dispensable.All() {
		if len(c[unheard]) == 1 {
			out = append(out, fmt.Sprintf("if member %d is gone for good, diskvctl member remove --force %d goes on without it", partner, partner))
		}
	}
	quorum := voters.Quorum()
	if voters.Size()-len(c[recovering]) >= quorum {
		return strings.Join(append(out, fmt.Sprintf("the group goes on when %d members that have their data reach each other", quorum)), "; ")
	}
	return strings.Join(out, "; ") + fmt.Sprintf(". The group needs %d members that have their data, and so many are not left: it stops rather than forget."+
		" If no disk can be put back, diskvlog recover --force-new-group begins a new group with the data of a survivor,"+
		" or with the quarantined files of a member whose log or snapshot was damaged", quorum)
}

// describeMembers names members by their numbers. It appends does for one
// member, and do for several.
func describeMembers(numbers []int, does, do string) string {
	if len(numbers) == 1 {
		return fmt.Sprintf("member %d %s", numbers[0], does)
	}
	last := len(numbers) - 1
	first := strings.Trim(strings.ReplaceAll(fmt.Sprint(numbers[:last]), " ", ", "), "[]")
	return fmt.Sprintf("members %s and %d %s", first, numbers[last], do)
}

// sightings returns the present knowledge of all disks.
func (r *Replica) sightings() *diskStates {
	own := unformed
	switch {
	case r.unreadable.active():
		own = unread
	case r.id.Phase == PhaseMember:
		own = intact
	case r.HasLostDisk():
		own = recovering
	case r.id.Phase == PhaseRestored:
		own = restored
	}
	return new(r.diskStates.present(r.now.Mono, r.id.Index, own))
}

// missing says which voters the group lacks, and what that means.
func (r *Replica) missing() string {
	var dispensable paxos.Members
	if partner, ok := r.Partner(); ok && r.id.Phase == PhaseMember {
		dispensable = paxos.Only(partner)
	}
	voters := r.Members().Voters
	return r.sightings().census(voters).missing(voters, dispensable)
}
