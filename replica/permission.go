package replica

import (
	"math/rand/v2"
	"time"

	"diskv/internal/diskspace"
	"diskv/paxos"
)

// The documented disk has no room for two copies of the data. So a member that needs a copy may have to give up its own
// first, or the remains of a lost disk in its quarantine. Either may be the last copy of an acknowledged write, and no member can judge
// that alone. It asks in each of its standings:
//
//  1. The leader proposes a [paxos.Permit], if there is none, and the other sound voters are a quorum of all voters.
//  2. Once that is chosen, it answers each question with a permission, for as long as such a quorum holds the permit's slot.
//  3. The member deletes its quarantine. If that is not enough, it declares its disk lost, which moves its data into
//     quarantine, and asks again.
//  4. The leader ends the permit when the member has voted in its slot.
//
// A member gives up its log only if its votes end before the permit's slot. The quorum then has every slot in which it has voted.
// A member with a wrong state needs a copy too, but still votes. It abstains from its permit, which its vote would void.

// permission is the side of the member that asks.
type permission struct {
	rand *rand.Rand
	out  *outbox

	asked     uint64 // number of the last question, which alone counts; 0: none
	withVotes bool

	noticed      paxos.Slot // of the last permit for which the member has abstained
	abstainUntil time.Duration
}

// abstention lasts for some standings, because the answer to one may be lost.
const abstention = 3 * memberReportInterval

// gaveUp is the reason of a member that has given up its log.
const gaveUp = "it gives up its outdated data with the group's permission, because the disk has no room for a second copy"

// needsPermission reports whether a member should give up data, and whether that includes its votes. short is the failure of a
// copy, or nil. crowded means that the quarantine takes space that the member needs for its daily work.
func needsPermission(short *diskspace.Shortage, crowded bool) (needed, withVotes bool) {
	if short == nil {
		return crowded, false
	}
	return short.Curable(), short.Curable() && short.Quarantined == 0
}

// ask draws the question for the next standing.
func (p *permission) ask(short *diskspace.Shortage, crowded bool) (number uint64, withVotes bool) {
	needed, withVotes := needsPermission(short, crowded)
	p.asked = 0
	p.withVotes = withVotes
	if needed {
		p.asked = p.rand.Uint64() | 1
	}
	return p.asked, p.withVotes
}

// review withdraws the last question if its reason has passed. A copy may arrive before the answer.
func (p *permission) review(short *diskspace.Shortage, crowded bool) {
	if needed, withVotes := needsPermission(short, crowded); !needed || withVotes != p.withVotes {
		p.asked = 0
	}
}

// notice begins an abstention if some new entries have a permit for this member. It does so once for each permit,
// because the group may need the member's vote again.
func (p *permission) notice(now time.Duration, self paxos.ReplicaID, entries []paxos.Entry) {
	if !p.withVotes {
		return
	}
	for _, e := range entries {
		if e.Kind != paxos.KindPermit || e.Slot <= p.noticed {
			continue
		}
		if permit, err := paxos.DecodePermit(e.Value); err == nil && permit == (paxos.Permit{Member: self}) {
			p.noticed = e.Slot
			p.abstainUntil = now + abstention
		}
	}
}

// abstains reports whether the member ignores new entries, as if the network had lost them.
func (p *permission) abstains(now time.Duration) bool { return p.withVotes && now < p.abstainUntil }

// use gives up the data that the last question has named.
func (p *permission) use(m paxos.Permission, core *paxos.Core) {
	if m.Ask != p.asked || m.Ask == 0 {
		return
	}
	p.asked = 0
	switch {
	case !p.withVotes:
		p.out.DiscardQuarantine = true
	case lastVote(core) >= m.Slot: // the leader ends this permit, and begins another one
	case core.Recovering():
		p.out.Lost = gaveUp
	default:
		core.LoseDisk(gaveUp)
	}
}

// lastVote returns the highest slot in which a member's log may have a vote. One that recovers has only learned its entries.
func lastVote(core *paxos.Core) paxos.Slot {
	if core.Recovering() {
		return 0
	}
	return core.Last()
}

// judgePermit lets a leader begin or end a permit after the standing of a member. It returns the answer to that member, if there is one.
func judgePermit(now time.Duration, core *paxos.Core, s *standings, from paxos.ReplicaID) (answer paxos.Permission, given bool) {
	if core.MayChange() != nil {
		return answer, false
	}
	permit, asking := core.Permit(), s.recent(now, from)
	switch {
	case permit.Slot != 0 && permitIsOver(core, permit, s.recent(now, permit.Member)):
		core.Propose(paxos.KindPermit, paxos.AppendPermit(nil, permit))
	case asking.Ask == 0 || !othersHold(now, core, s, from, permit.Slot):
	case permit.Slot == 0:
		core.Propose(paxos.KindPermit, paxos.AppendPermit(nil, paxos.Permit{Member: from}))
	case permit.Member == from:
		return paxos.Permission{Ask: asking.Ask, Slot: permit.Slot}, true
	}
	return answer, false
}

// permitIsOver reports whether the member of a permit has left the group, or votes again and has no more use for it.
func permitIsOver(core *paxos.Core, p paxos.Permit, holder paxos.Standing) bool {
	if !core.Members().All().Has(p.Member) {
		return true
	}
	voted, _ := core.Match(p.Member)
	if holder.WithVotes { // a new leader may have no vote of a member that needs a copy
		return max(voted, holder.LastVote) >= p.Slot
	}
	return voted >= p.Slot && holder.Ask == 0
}

// othersHold reports whether the voters without one member are a quorum that is sound, up to date, and has voted in a slot.
func othersHold(now time.Duration, core *paxos.Core, s *standings, member paxos.ReplicaID, slot paxos.Slot) bool {
	m := core.Members()
	holders := core.Current().Without(member).Where(func(id paxos.ReplicaID) bool {
		voted, _ := core.Match(id)
		standing := s.recent(now, id)
		return voted >= slot && standing.Sound && !standing.Stalled
	})
	return m.Leaving == 0 && m.Voters.Majority(holders)
}
