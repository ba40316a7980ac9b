package replica

import (
	"fmt"
	"time"

	"diskv/paxos"
)

// group holds this replica's knowledge of the members. The core has the membership of its commit
// index, and only that one decides votes. A replica that lags or is empty also needs the present
// addresses, or it could not answer anybody. It takes them from the notices of the others.
type group struct {
	formed        *paxos.Membership // before the first Change, with the configured addresses
	notice        *paxos.Membership // the newest from another member; may be nil
	noticeCluster paxos.ClusterID
	handled       *paxos.Membership // the last one that updateMembers has seen
	startedAt     time.Duration     // of this process

	ledAt        time.Duration                    // when this replica last became the leader
	currentUntil [paxos.MaxReplicas]time.Duration // until then, a leader waits for a member that was current
}

// newest returns the notice, unless the chosen membership is later.
func (g *group) newest(chosen *paxos.Membership) *paxos.Membership {
	if g.notice != nil && g.notice.Number >= chosen.Number {
		return g.notice
	}
	return chosen
}

// dropNoticeUnless forgets a notice from another cluster. An empty replica hears those, too.
func (g *group) dropNoticeUnless(cluster paxos.ClusterID) {
	if g.noticeCluster != cluster {
		g.notice = nil
	}
}

// justElected reports whether the leader may not have heard all members yet.
func (g *group) justElected(now, electionTimeout time.Duration) bool {
	return now < g.ledAt+2*electionTimeout
}

// stumbleTime is the time for which an order waits for a member that has just been current. One slow
// sync puts a member behind, and must not make a refusal.
const stumbleTime = 3 * time.Second

// recentlyCurrent returns those of all members that this leader has seen as current within the stumbleTime.
// A new leader presumes that of each one.
func (g *group) recentlyCurrent(now, electionTimeout time.Duration, all, current paxos.Members) paxos.Members {
	if g.justElected(now, electionTimeout) || now < g.ledAt+stumbleTime {
		return all
	}
	return current | all.Where(func(id paxos.ReplicaID) bool { return now < g.currentUntil[id] })
}

// isNewIn reports whether this machine has never counted in its place, as far as it can tell. One that
// has voted before has its Since in IDENTITY, unless the whole directory is gone.
func (id Identity) isNewIn(m *paxos.Membership) bool {
	return m.Joining.Has(id.Index) || m.Places[id.Index].Since > id.Since
}

// SetAddresses sets the addresses of the members that form the group, by index. The first Change
// copies them into the replicated state, which has precedence from then on.
func (r *Replica) SetAddresses(addresses []string) {
	m := &paxos.Membership{Voters: paxos.FirstMembers(r.id.Size)}
	for id, a := range addresses[:min(len(addresses), r.id.Size)] {
		m.Places[id].Address = a
	}
	r.group.formed = m
}

// Members returns the newest known membership. The pointer is the same until that changes.
func (r *Replica) Members() *paxos.Membership { return r.group.newest(r.chosenMembers()) }

// chosenMembers returns the membership at the commit index, with its addresses.
func (r *Replica) chosenMembers() *paxos.Membership {
	if r.core != nil && r.core.Members().Number > 0 {
		return r.core.Members()
	}
	return r.group.formed
}

// Since returns the [paxos.Place.Since] that this process can claim. A member that does not vote yet
// takes it from the notices, because these reach only the present address of a place.
func (r *Replica) Since() uint64 {
	if r.id.Phase == PhaseMember {
		return r.id.Since
	}
	return max(r.id.Since, r.Members().Places[r.id.Index].Since)
}

// others returns all members but this one.
func (r *Replica) others() paxos.Members { return r.Members().All().Without(r.id.Index) }

// shared reports whether the group has, or has had, more than one member.
func (r *Replica) shared() bool { return r.id.Size > 1 || r.Members().Number > 0 }

// sendNotice tells some members the membership, unless it has never changed.
func (r *Replica) sendNotice(to paxos.Members) {
	if m := r.Members(); m.Number > 0 && r.core != nil {
		for id := range (to & r.others()).All() {
			if r.oldCopy.grown != 0 {
				r.out.send(id, paxos.Joined{Wall: r.oldCopy.grown})
			}
			r.out.send(id, paxos.MemberNotice{Membership: *m})
		}
	}
}

// onMemberNotice takes a newer membership. It also shows an empty replica that its group exists.
func (r *Replica) onMemberNotice(cluster paxos.ClusterID, m paxos.MemberNotice) {
	if cluster == 0 || r.id.Cluster != 0 && cluster != r.id.Cluster || r.form.pending != nil && cluster != r.form.pending.Identity.Cluster {
		return
	}
	r.group.dropNoticeUnless(cluster)
	if m.Number <= r.Members().Number {
		return
	}
	if r.outgrownBy(&m.Membership) {
		return
	}
	r.group.notice, r.group.noticeCluster = &m.Membership, cluster
	if r.core == nil {
		r.form.outlived, r.form.helloAt = true, r.now.Mono
	}
	r.updateMembers()
}

// updateMembers reacts to a new membership.
func (r *Replica) updateMembers() {
	old, m := r.group.handled, r.Members()
	r.group.handled = m
	if old == m || old == nil || m.Number <= old.Number {
		return
	}
	for id := range paxos.FirstMembers(paxos.MaxReplicas).Without(r.id.Index).All() {
		if m.Places[id].Since != old.Places[id].Since {
			r.forgetMachine(id)
		}
	}
	r.sendNotice(r.others())
	if m.Number == old.Number+1 && r.core != nil { // an empty replica has only guessed the old one
		reportChange(&r.out, old, m)
	} else {
		r.out.event("members have changed", "number", m.Number, "voters", m.Voters.String())
	}
	r.checkRetirement()
}

// forgetMachine drops the knowledge about the former machine of a place.
func (r *Replica) forgetMachine(id paxos.ReplicaID) {
	r.reports.of[id], r.diskStates[id] = heardReport{}, sighting{}
	r.clock.Forget(id)
	r.rollbackDetector.told[id], r.contradictions[id] = false, paxos.Contradiction{}
	r.transfersEnded(r.transfers.Forget(id))
}

// reportChange describes one Change for the operator's log.
func reportChange(out *outbox, old, m *paxos.Membership) {
	for id := range (old.All() | m.All()).All() {
		was, p := old.Places[id], m.Places[id]
		switch {
		case m.Joining.Has(id) && p.Since != was.Since:
			out.event("member joins", "peer", id, "address", p.Address)
		case m.Joining.Has(id) && old.Voters.Has(id):
			out.warn("one of two members has lost its disk: the other one counts alone until it has caught up", "peer", id, "address", p.Address)
		case m.Voters.Has(id) && !old.Voters.Has(id):
			out.event("member added", "peer", id, "address", p.Address, "voters", m.Voters.String())
		case !m.Voters.Has(id) && old.Voters.Has(id), old.Joining.Has(id) && !m.All().Has(id):
			out.event("member removed", "peer", id, "address", was.Address, "voters", m.Voters.String())
		case !m.All().Has(id):
		case p.Since != was.Since:
			out.event("member replaced", "peer", id, "address", p.Address, "before", was.Address)
		case p.Address != was.Address && old.Number > 0:
			out.event("member moved", "peer", id, "address", p.Address, "before", was.Address)
		case p.Priority != was.Priority:
			out.event("priority of a member changed", "peer", id, "priority", p.Priority)
		case p.Drained && !was.Drained:
			out.event("member drained", "peer", id)
		case was.Drained && !p.Drained:
			out.event("member undrained", "peer", id)
		}
	}
}

// checkRetirement tells the driver if the place of this member is no longer its own.
func (r *Replica) checkRetirement() {
	switch p := r.Members().Places[r.id.Index]; {
	case p.Since <= r.Since():
	case p.Address == "":
		r.out.Retired = fmt.Sprintf("member %d was removed from its group", r.id.Index)
	default:
		r.out.Retired = fmt.Sprintf("the place of member %d was given to a new member at %s", r.id.Index, p.Address)
	}
}
