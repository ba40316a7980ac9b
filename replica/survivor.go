package replica

import (
	"errors"
	"fmt"
	"time"

	"diskv/internal/release"
	"diskv/paxos"
)

// In a group of two, the member with its data goes on when the other one has lost its disk, or when
// an operator gives that one up. [paxos.Core.Survive] has the rule; this file decides when to use it.

// partnerSilence is the time for which a member must be silent before an operator can give it up.
const partnerSilence = 3 * time.Second

// waitsAlone reports whether the only voter waits for another member. It may be the survivor of two. An operator's
// slip at that one machine, such as a wrong flag or too little memory, must not pass for the will of both.
func waitsAlone(m *paxos.Membership) bool { return m.Voters.Size() == 1 && m.Joining != 0 }

// Partner returns the other voter of a group of two. The log decides, unless a notice names further
// voters: a survivor that has crashed may hear of its own Change before it knows that as chosen.
func (r *Replica) Partner() (paxos.ReplicaID, bool) {
	chosen := r.chosenMembers()
	partner, ok := chosen.Partner(r.id.Index)
	return partner, ok && r.Members().Voters&^chosen.Voters == 0
}

// hearEmptyPartner begins the election of a survivor if a hello comes from a new disk of the other
// voter. The hello is only a hint: the election asks again.
func (r *Replica) hearEmptyPartner(e paxos.Envelope) {
	if partner, ok := r.Partner(); ok && partner == e.From && !r.hasLeader && !r.isDiskOf(e) {
		_ = r.survive(r.chosenMembers().Next()) // the next hello tries again, and Ready names a lost majority
	}
}

// abstain answers the Prepare of a survivor at a replica that has no log yet.
func (r *Replica) abstain(e paxos.Envelope, m paxos.Prepare) {
	if r.Members().Voters.Size() <= 2 && r.HasLostDisk() && r.form.wrong == "" && (r.id.Cluster == 0 || r.id.Cluster == e.Cluster) {
		r.out.sendAs(e.Cluster, e.From, paxos.Progress{Ballot: m.Ballot})
	}
}

// GiveUp takes the next step to remove the dead one of two voters, at the other one. Its machine must
// stay off. GiveUp returns ErrPending or a refusal. Once this replica leads, [Replica.ChangeMembers]
// confirms the removal.
func (r *Replica) GiveUp(c MemberChange) error {
	m := r.Members()
	partner, ofTwo := r.Partner()
	heard := max(r.group.startedAt, r.diskStates[partner].at, r.reports.of[partner].at)
	switch {
	case r.hasLeader || r.chosenMembers().Voters == paxos.Only(r.id.Index):
		return ErrNotLeader
	case r.core == nil || r.id.Phase != PhaseMember:
		return errors.New("this member has no data: give the address of the member that has")
	case !ofTwo:
		return fmt.Errorf("only one of two voters can go on alone, and the group has %d: bring back a majority, or see docs/troubleshooting.md#a-lost-majority", m.Voters.Size())
	case c.ID != partner || c.Address != m.Places[partner].Address:
		return fmt.Errorf("this is member %d, and it can give up only member %d at %s", r.id.Index, partner, m.Places[partner].Address)
	case r.now.Mono < heard+partnerSilence:
		return pending("member %d may still answer", partner)
	}
	next := r.chosenMembers().Next()
	next.Free(partner)
	if err := r.survive(next); err != nil {
		return err
	}
	return pending("the member goes on alone")
}

func (r *Replica) survive(next paxos.Membership) error {
	if r.levels.group < release.MemberChanges {
		return fmt.Errorf("the group has feature level %v, at which its members cannot change: see docs/troubleshooting.md#a-lost-majority", r.levels.group)
	}
	err := r.core.Survive(next)
	if err != nil && !errors.Is(err, ErrPending) {
		return fmt.Errorf("%w: see docs/troubleshooting.md#a-lost-majority", err)
	}
	return err
}
