package replica

import (
	"fmt"

	"diskv/internal/release"
	"diskv/paxos"
)

// Old data opens for ever, but code that serves each old level would grow with every release. So a group
// serves only from [release.Floor] on. Below it the members vote, replay and repair, and requests wait.
//
// The leader raises the level to the floor at once. It cannot wait for all members, as it does above the floor,
// because one dead machine would then stop the group for ever. It does wait until a majority has reported that it
// supports the floor. Members of an older release vote for this leader too, and the level entry would end them.
//
// Invariants:
//  1. below the floor, a leader proposes no command, and no member answers a read
//  2. entries that an older release has accepted precede the level entry, so they keep their old behaviour
//  3. a member that hears an older release below the floor ends, and that release can open its directory again

// belowFloor reports whether the level is too low for this member to serve.
func (l *levels) belowFloor() bool { return l.group < l.floor }

// mustRise reports whether the group is below the floor with the data of an older release. A new group begins there too.
func (l *levels) mustRise() bool { return l.belowFloor() && !l.unwritten() }

// awaitsLevel reports whether proposals must wait for the rise, or for the first entries of a new group.
func (r *Replica) awaitsLevel() bool { return r.levels.belowFloor() || r.Founding() }

// AwaitsRise reports whether this member follows a leader closely, and their group is below the floor. A leader of the previous
// release serves at that level, but may not understand the commands that this member would forward.
func (r *Replica) AwaitsRise() bool {
	return r.levels.mustRise() && r.hasLeader && !r.leading && r.applyLag.prompt
}

// adaptElectionTimeout gives the core the election timeout of the group's level. A new leader may have to send an
// entry of level 0.1 again, which can hold the largest value.
func (r *Replica) adaptElectionTimeout() {
	switch first := r.opts.FirstElectionTimeout; {
	case first == 0:
	case r.levels.group == release.Initial && !r.Founding():
		r.core.SetElectionTimeout(first)
	default:
		r.core.SetElectionTimeout(r.opts.electionTimeout())
	}
}

// floorSupporters returns the voters whose recent reports support the floor.
func (r *Replica) floorSupporters() paxos.Members {
	return r.Members().Voters.Where(func(id paxos.ReplicaID) bool {
		report := &r.reports.of[id]
		return release.Level(report.Level) >= r.levels.floor && r.now.Mono < report.at+levelFresh
	})
}

// riseToFloor makes a leader propose the floor, once it has applied its log.
func (r *Replica) riseToFloor() {
	if !r.leading || r.core.Applied() < r.core.Last() {
		return
	}
	if r.Members().Voters.Majority(r.floorSupporters()) {
		r.proposeRise(r.levels.floor)
	}
}

// refuseOldRelease ends this member if it has heard a release that needs a level below the floor.
// Once the group has risen, that release ends by itself.
func (r *Replica) refuseOldRelease(member paxos.ReplicaID, supported release.Level) {
	if supported < r.levels.floor && r.levels.belowFloor() {
		r.outdated = &OldReleaseError{Member: member, Address: r.Members().Places[member].Address, Release: supported}
	}
}

// OldReleaseError reports a member that runs a release before the previous one.
type OldReleaseError struct {
	Member  paxos.ReplicaID
	Address string
	Release release.Level
}

func (e *OldReleaseError) Error() string {
	return fmt.Sprintf("member %d at %s runs diskv %v, and this release runs only beside %v: "+
		"stop all members and start them with this release, or start %v here again and upgrade to %v first",
		e.Member, e.Address, e.Release, release.Floor, e.Release, release.Floor)
}

// belowFloorWhy returns the reason why a member with a leader does not serve yet.
func (r *Replica) belowFloorWhy() string {
	why := fmt.Sprintf("the group has feature level %v, and this release serves from %v on", r.levels.group, r.levels.floor)
	switch leader := release.Level(r.reports.of[r.leader].Level); {
	case !r.applyLag.prompt:
		return fmt.Sprintf("this member catches up from feature level %v: slot %d of %d", r.levels.group, r.core.Applied(), r.applyLag.leaderCommit)
	case leader == r.levels.floor: // that release keeps a lower level for its upgrade delay
		return why + ": run diskvctl upgrade finish"
	}
	return why + ": it rises when a majority of the members runs this release"
}
