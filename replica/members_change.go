package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"diskv/paxos"
)

// ChangeKind is the kind of a MemberChange.
type ChangeKind uint8

// The kinds of changes, with the fields that they use.
const (
	// AddMember reserves a place for Address. The leader counts the member once it has caught up.
	AddMember ChangeKind = 1 + iota
	// RemoveMember removes ID. With an Address, it leaves a later machine in that place alone.
	RemoveMember
	// ReplaceMember gives the place ID to an empty machine at Address. If that one is a member
	// already, ID is removed as soon as the other counts.
	ReplaceMember
	MoveMember  // ID has kept its disk, and is now at Address
	SetPriority // ID gets Priority
	SetDrained  // ID gets Drained
)

// MemberChange is an operator's wish for the members.
type MemberChange struct {
	Kind     ChangeKind
	ID       paxos.ReplicaID
	Address  string
	Priority uint8
	Drained  bool
	// Answers means that the member of a MoveMember runs at Address already, so the group need not spare it.
	Answers bool
}

// The errors of [Replica.ChangeMembers] and [Replica.MoveLeader] that are no refusals.
var (
	ErrNotLeader = paxos.ErrNotLeader // ask the leader
	ErrPending   = paxos.ErrPending   // ask again
)

func pending(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrPending, fmt.Sprintf(format, args...))
}

// ChangeMembers takes the next step towards a change, and returns the member that it concerns. The
// caller repeats it, at whichever member leads, until the error is nil or a refusal. Nil means that
// the change is chosen, and that a removed member may be switched off.
func (r *Replica) ChangeMembers(c MemberChange) (paxos.ReplicaID, error) {
	if r.leading && (c.Kind == RemoveMember || c.Kind == ReplaceMember || c.Kind == MoveMember) {
		r.levels.giveUp(r.now.Mono, c.ID)
	}
	if err := r.mayChange(); err != nil {
		return 0, err
	}
	id, step := r.planner().plan(c)
	switch {
	case step.handOver:
		return id, r.HandOver()
	case step.propose != nil:
		return id, r.proposeChange(*step.propose)
	}
	return id, step.err
}

// planner describes the members as this leader sees them now.
func (r *Replica) planner() planner {
	m, current := r.Members(), r.core.Current()
	recent := r.group.recentlyCurrent(r.now.Mono, r.opts.electionTimeout(), m.All(), current)
	return planner{self: r.id.Index, members: m, current: current, recent: recent}
}

func noSuchMember(m *paxos.Membership, id paxos.ReplicaID) error {
	return fmt.Errorf("the group has no member %d, only %v: see diskvctl member list", id, m.All())
}

// mayChange returns nil if this replica can judge and propose a change now.
func (r *Replica) mayChange() error {
	switch {
	case !r.leading:
		return ErrNotLeader
	case r.levels.beginning(r.now.Mono, r.leading):
		return pending("%s", r.levels.foundingWhy(r.others()))
	case r.levels.belowFloor():
		return pending("%s", r.belowFloorWhy())
	case r.Members().Number > r.core.Members().Number:
		return pending("another member knows a later change")
	}
	return r.core.MayChange()
}

// proposeChange proposes a membership, and returns ErrPending or a refusal.
func (r *Replica) proposeChange(next paxos.Membership) error {
	if r.id.Alone() {
		// The operator of a single node may accept a torn end of the log. If that end had let
		// others in, the node would go on beside them.
		if r.form.pending == nil {
			id := r.id
			id.Shared = true
			r.form.store(&NewIdentity{Identity: id})
		}
		return pending("the node records that it is no longer alone")
	}
	if err := r.core.ProposeChange(next); err != nil {
		return err
	}
	return pending("the group decides")
}

// joinerSilence is the time after which the leader waits no longer for a joining member.
const joinerSilence = 2 * time.Second

// tickMembers makes a leader complete the changes that have begun.
func (r *Replica) tickMembers() {
	if !r.leading {
		return
	}
	for id := range r.core.Current().All() {
		r.group.currentUntil[id] = r.now.Mono + stumbleTime
	}
	m := r.Members()
	if m.Joining|m.Leaving == 0 || r.mayChange() != nil {
		return
	}
	next := m.Next()
	if m.Leaving == 0 {
		next.Voters |= r.readyJoiners()
	}
	if m.Leaving != 0 || next.Voters != m.Voters {
		_ = r.proposeChange(next) // the next tick tries again
	}
}

// readyJoiners returns the joining members that should count now. An even number of voters survives
// no more failures than one voter less, so it waits for a further member that is catching up.
func (r *Replica) readyJoiners() paxos.Members {
	m := r.Members()
	joining := m.Joining &^ m.Joining.Where(r.wouldHarm)
	ready := joining & r.core.Current() &^ r.core.Withholding() // the election after the Change may need them
	coming := (joining &^ ready).Where(func(id paxos.ReplicaID) bool {
		report := &r.reports.of[id]
		return report.known && r.now.Mono < report.at+joinerSilence && !r.reports.lacksRoom(id)
	})
	if (m.Voters|ready).Size()%2 == 0 && coming != 0 {
		return 0
	}
	return ready
}

// MoveLeader takes the next step towards the leadership of a member. The caller repeats it like
// [Replica.ChangeMembers]. Nil means that the member leads.
func (r *Replica) MoveLeader(to paxos.ReplicaID) error {
	if !r.leading {
		return ErrNotLeader
	}
	if to == r.id.Index {
		return nil
	}
	if err := r.core.MayChange(); err != nil {
		return err
	}
	m, current := r.Members(), r.core.Current()
	switch {
	case to >= paxos.MaxReplicas || !m.All().Has(to):
		return noSuchMember(m, to)
	case !m.Voters.Has(to):
		return fmt.Errorf("member %d does not count, so it cannot lead", to)
	case m.Places[to].Drained:
		return fmt.Errorf("member %d is drained: run diskvctl member undrain %d first", to, to)
	case r.optionReports.wouldEndArchive(r.now.Mono, to):
		return fmt.Errorf("member %d cannot write the archive, so it cannot lead: diskvctl status shows the cause", to)
	case !current.Has(to) && r.planner().recent.Has(to):
		return pending("the leader waits for member %d, which is behind", to)
	case !current.Has(to):
		return fmt.Errorf("member %d is down or behind, so it cannot lead", to)
	}
	for id := range current.All() {
		if m.Rank(id) > m.Rank(to) && !r.optionReports.cannotArchive(r.now.Mono, id) {
			return fmt.Errorf("member %d has a higher priority than member %d, and would take the leadership back: see diskvctl member priority", id, to)
		}
	}
	r.core.TransferLeadershipTo(to)
	return pending("the leader hands over to member %d", to)
}

// HandOver begins a transfer of the leadership to the best other member. It returns ErrPending if the
// transfer is under way, and never nil.
func (r *Replica) HandOver() error {
	if !r.leading {
		return ErrNotLeader
	}
	if err := r.core.MayChange(); err != nil {
		return err
	}
	lagging := r.Members().Voters &^ r.core.Current()
	if r.core.TransferLeadership(slices.Collect(lagging.All())...) {
		return pending("the leader hands over")
	}
	if lagging&r.planner().recent != 0 {
		return pending("the leader waits for a member that is behind")
	}
	return errors.New("no other member is up and has caught up, so none can lead")
}

// TransferLeadershipAmong is [Replica.TransferLeadership] with one of some members as the successor.
func (r *Replica) TransferLeadershipAmong(successors paxos.Members) bool {
	if !r.leading {
		return false
	}
	others := r.Members().Voters &^ successors
	return r.core.TransferLeadership(slices.Collect(others.All())...)
}

// unfit returns the other members that have a wrong state or a low disk, or cannot write the archive.
// They would hand the leadership back.
func (r *Replica) unfit() paxos.Members {
	return r.others().Where(func(id paxos.ReplicaID) bool {
		return r.reports.asksForCopy(id) || r.reports.lacksRoom(id) || r.optionReports.cannotArchive(r.now.Mono, id)
	})
}
