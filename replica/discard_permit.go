package replica

import (
	"math/rand/v2"
	"time"

	"diskv/internal/state/diskspace"
	"diskv/paxos"
)

// A member may have to give up data that can be sound: its log and snapshot to make room for a copy, the remains of a lost
// disk in its quarantine, or files that its disk fails to read (unreadable.go). Each may be the last copy of an acknowledged
// write, and no member can judge that alone. It asks in each of its standings:
//
//  1. The leader proposes a [paxos.Permit], if there is none, and the other holders are a quorum of all voters; see [holders].
//  2. Once that is chosen, it answers each question with a permission, for as long as such a quorum holds the permit's slot.
//  3. The member deletes its quarantine. If that is not enough, it declares its disk lost, which moves its data into
//     quarantine, and asks again.
//  4. The leader ends the permit when the member has voted in its slot, or is silent while another one could have it.
//
// A member gives up its log only if its votes end before the permit's slot. The quorum then has every slot in which it has voted.
// A member with a wrong state needs a copy too, but still votes. It abstains from its permit, which its vote would void.
// A member whose value files make enough room gives up only these, and needs no permit (discard_values.go).

// discardPermit is the side of the member that asks.
type discardPermit struct {
	rand *rand.Rand
	out  *outbox

	asked   uint64  // number of the last question, which alone counts; 0: none
	subject discard // of that question

	noticed      paxos.Slot // of the last permit for which the member has abstained
	abstainUntil time.Duration
}

// abstention lasts for some standings, because the answer to one may be lost.
const abstention = 3 * memberReportInterval

// permitSilence is the time after which a member without standings loses its permit to another one. It may still use a permission,
// but counts as a holder for the next permit only after a vote that voids this.
const permitSilence = 30 * time.Second

// gaveUp is the reason of a member that has given up its log.
const gaveUp = "it gives up its outdated data with the group's permission, because the disk has no room for a second copy"

// discard is the data that a member needs to give up.
type discard uint8

const (
	discardNothing discard = iota
	discardQuarantine
	discardLog    // with its votes, and the snapshots
	discardValues // needs no permit; see discard_values.go
)

// discardForSpace returns what a member must give up for free disk space. short is the failure of its last copy, or nil.
// flows means that the disk has accepted a later copy, and crowded that the quarantine takes space needed for daily work.
func discardForSpace(short *diskspace.Shortage, flows, crowded bool) discard {
	if short == nil || flows {
		if crowded {
			return discardQuarantine
		}
		return discardNothing
	}
	switch {
	case !short.Curable():
		return discardNothing
	case short.Quarantined > 0:
		return discardQuarantine
	}
	return discardLog
}

// ask draws the question for the next standing.
func (p *discardPermit) ask(needed discard) (number uint64, withVotes bool) {
	p.asked = 0
	p.subject = needed
	if needed == discardQuarantine || needed == discardLog {
		p.asked = p.rand.Uint64() | 1
	}
	return p.asked, needed == discardLog
}

// grants reports whether a permission lets the member give up what it needs to now. It must answer the last question, whose
// reason must not have passed: a copy may begin or arrive before the answer. And a log must have no vote from the permit's slot on.
func (p *discardPermit) grants(m paxos.Permission, needed discard, lastVote paxos.Slot) bool {
	if m.Ask == 0 || m.Ask != p.asked {
		return false
	}
	if needed != p.subject {
		return false
	}
	return needed != discardLog || lastVote < m.Slot // otherwise the leader ends this permit, and begins another one
}

// notice begins an abstention if some new entries have a permit for this member. It does so once for each permit,
// because the group may need the member's vote again.
func (p *discardPermit) notice(now time.Duration, self paxos.ReplicaID, entries []paxos.Entry) {
	if p.subject != discardLog {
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
func (p *discardPermit) abstains(now time.Duration) bool {
	return p.subject == discardLog && now < p.abstainUntil
}

// use gives up data for free disk space, if a permission grants that.
func (p *discardPermit) use(m paxos.Permission, needed discard, core *paxos.Core) {
	if !p.grants(m, needed, lastVote(core)) {
		return
	}
	p.asked = 0
	switch {
	case needed == discardQuarantine:
		p.out.DiscardQuarantine = true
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
func judgePermit(h holders, from paxos.ReplicaID) (answer paxos.Permission, given bool) {
	core := h.core
	if core.MayChange() != nil {
		return answer, false
	}
	permit, asking := core.Permit(), h.standing(from)
	switch {
	case permit.Slot != 0 && permitIsOver(core, permit, h.standing(permit.Member)):
		core.Propose(paxos.KindPermit, paxos.AppendPermit(nil, permit))
	case asking.Ask == 0 || !h.spare(from, permit.Slot):
	case permit.Slot == 0:
		core.Propose(paxos.KindPermit, paxos.AppendPermit(nil, paxos.Permit{Member: from}))
	case permit.Member == from:
		return paxos.Permission{Ask: asking.Ask, Slot: permit.Slot}, true
	case h.diskReports.silence(h.now, permit.Member) >= permitSilence:
		core.Propose(paxos.KindPermit, paxos.AppendPermit(nil, permit))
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
