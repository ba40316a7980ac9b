package replica

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/paxos"
)

// planner turns an operator's wish into the next step of a change. Package paxos makes any single change safe,
// but a safe change can still stop the group, such as the removal of a healthy member while another one is
// down. So the planner refuses what the present majority cannot spare. It keeps no state: the caller repeats the
// wish at whichever member leads, and the membership shows how far it has come.
type planner struct {
	self    paxos.ReplicaID // the leader
	members *paxos.Membership
	current paxos.Members // they answer, and have caught up
	recent  paxos.Members // they did a moment ago
}

// changeStep is the next step of a change. At most one field is set; none means that the change is complete.
type changeStep struct {
	propose  *paxos.Membership
	handOver bool // another leader must take this step
	err      error
}

func refuseChange(format string, args ...any) changeStep {
	return changeStep{err: fmt.Errorf(format, args...)}
}

// plan returns the member that a change concerns, and its next step.
func (p planner) plan(c MemberChange) (paxos.ReplicaID, changeStep) {
	m := p.members
	holder, taken := m.Find(c.Address)
	switch addressed := c.Kind == AddMember || c.Kind == ReplaceMember || c.Kind == MoveMember; {
	case c.ID >= paxos.MaxReplicas:
		return 0, changeStep{err: noSuchMember(m, c.ID)}
	case addressed && (c.Address == "" || len(c.Address) > paxos.MaxAddressBytes):
		return 0, refuseChange("an address has 1 to %d bytes", paxos.MaxAddressBytes)
	case m.Leaving != 0:
		return c.ID, changeStep{err: pending("the removal of member %v settles", m.Leaving)}
	case c.Kind == AddMember && taken:
		return holder, changeStep{}
	case c.Kind == AddMember:
		return p.add(c.Address)
	case c.Kind == RemoveMember && (!m.All().Has(c.ID) || c.Address != "" && c.Address != m.Places[c.ID].Address):
		return c.ID, changeStep{}
	case c.Kind == ReplaceMember && taken:
		return holder, p.giveWay(c.ID, holder)
	case !m.All().Has(c.ID):
		return 0, changeStep{err: noSuchMember(m, c.ID)}
	case c.Kind == RemoveMember:
		return c.ID, p.remove(c.ID)
	case c.Kind == MoveMember && taken && holder != c.ID:
		return 0, refuseChange("%s is the address of member %d", c.Address, holder)
	}
	return c.ID, p.editPlace(c)
}

// add reserves the place that has been free for the longest time. So a repeated removal finds
// its id free, also after the next members have joined.
func (p planner) add(address string) (paxos.ReplicaID, changeStep) {
	next := p.members.Next()
	free := slices.Collect((paxos.FirstMembers(paxos.MaxReplicas) &^ next.All()).All())
	if len(free) == 0 {
		return 0, refuseChange("the group has %d members, and no more are possible: remove one, or replace it", paxos.MaxReplicas)
	}
	id := slices.MinFunc(free, func(a, b paxos.ReplicaID) int { return cmp.Compare(next.Places[a].Since, next.Places[b].Since) })
	next.Joining = next.Joining.With(id)
	next.Places[id] = paxos.Place{Address: address, Since: next.Number}
	return id, changeStep{propose: &next}
}

func (p planner) remove(id paxos.ReplicaID) changeStep {
	next := p.members.Next()
	if next.Joining.Has(id) {
		next.Free(id)
		return changeStep{propose: &next}
	}
	next.Voters = next.Voters.Without(id)
	if next.Voters == 0 {
		return refuseChange("member %d is the only one that counts: add another member first", id)
	}
	if err := p.canSpare(id, next.Voters); err != nil {
		return changeStep{err: err}
	}
	if id == p.self {
		return changeStep{handOver: true}
	}
	return changeStep{propose: &next}
}

// giveWay removes a member once its successor, which has a place of its own, counts.
func (p planner) giveWay(id, successor paxos.ReplicaID) changeStep {
	switch {
	case id == successor || !p.members.All().Has(id):
		return changeStep{}
	case !p.members.Voters.Has(successor):
		return changeStep{err: pending("member %d catches up", successor)}
	}
	return p.remove(id)
}

// editPlace changes the place of a member, and leaves the sets as they are.
func (p planner) editPlace(c MemberChange) changeStep {
	m := p.members
	next := m.Next()
	place, absent := &next.Places[c.ID], false
	switch c.Kind {
	case ReplaceMember:
		*place, absent = paxos.Place{Address: c.Address, Since: next.Number, Priority: place.Priority}, true
	case MoveMember:
		place.Address, place.Moved = c.Address, place.Moved || place.Address != c.Address
		absent = !c.Answers && m.Voters != paxos.Only(c.ID) // the only voter needs no answers
	case SetPriority:
		place.Priority = c.Priority
	case SetDrained:
		place.Drained, absent = c.Drained, c.Drained
	default:
		return refuseChange("unknown change %d", c.Kind)
	}
	if *place == m.Places[c.ID] {
		return changeStep{}
	}
	if c.Kind == MoveMember && !c.Answers && m.Voters == paxos.Only(c.ID) && m.Joining != 0 {
		// Their answers to the old address would make them count, and the new one may be wrong.
		return refuseChange("member %v is joining, and needs the address of member %d: restart member %[2]d at %s first", m.Joining, c.ID, c.Address)
	}
	if absent && m.Voters.Has(c.ID) {
		if err := p.canSpare(c.ID, m.Voters); err != nil {
			return changeStep{err: err}
		}
	}
	// A leader cannot tell whether the others would reach its own new address.
	if c.ID == p.self && (c.Kind == ReplaceMember || c.Kind == MoveMember && m.Voters.Size() > 1) {
		return changeStep{handOver: true}
	}
	return changeStep{propose: &next}
}

// canSpare returns nil if voters have a current majority without a member. Drained members do not
// help, because they may stop at any time.
func (p planner) canSpare(id paxos.ReplicaID, voters paxos.Members) error {
	rest := voters.Without(id)
	undrained := rest.Where(func(other paxos.ReplicaID) bool { return !p.members.Places[other].Drained })
	usable := undrained & p.current
	switch {
	case voters.Majority(usable):
		return nil
	case !voters.Majority(rest):
		return fmt.Errorf("the group needs %d of its %d members, so it would stop without member %d: add another member first",
			voters.Quorum(), voters.Size(), id)
	case voters.Majority(undrained & p.recent):
		return pending("the leader waits for a member that is behind")
	}
	var absent []int
	for other := range (rest &^ usable).All() {
		absent = append(absent, int(other))
	}
	return fmt.Errorf("without member %d the group would lose its majority, which is %d of %d: %s; fix that first", id, voters.Quorum(), voters.Size(),
		describeMembers(absent, "is down, drained or behind", "are down, drained or behind"))
}
