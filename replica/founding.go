package replica

import (
	"time"

	"diskv/internal/release"
	"diskv/paxos"
)

// A new group has nothing to roll back to. So its first leader raises the level at once,
// to the highest one that all members support. It proposes no batch before that entry is
// applied, and a state machine recognizes a new group by this order.
//
// The leader waits for the level of each member, however long that takes: a group that began lower
// could not grow, and would need an upgrade on its first day.
//
// [Options.FirstCommand] follows the level. Until then the leader still counts as founding, and so does
// its successor.
//
// A new sharded group takes the level of its shardmasters instead; see [Replica.BeginAt].

// unwritten reports whether this replica has applied neither a batch nor a level entry. An unused group of
// release 0.1 looks the same, but has promised its clients the defaults of that release.
func (l *levels) unwritten() bool {
	return l.clock.Applied() == 0 && l.group == release.Initial && l.opts.Level > release.Initial && !l.inherited
}

func (l *levels) awaitsFirstCommand() bool {
	return l.clock.Applied() == 0 && l.opts.FirstCommand != nil && l.group >= release.Floor
}

func (l *levels) founding(leading bool) bool {
	return l.unwritten() && l.self.Service != paxos.ServiceSharded || leading && l.awaitsFirstCommand()
}

// beginning reports whether the leader waits for the first level of a new group, also of a sharded one.
func (l *levels) beginning(now time.Duration, leading bool) bool {
	return l.founding(leading) || l.group == release.Initial && now < l.awaitedUntil
}

// giveUp lets the leader of a new group wait no longer for a member that an operator gives up
// or moves. The order itself needs the level.
func (l *levels) giveUp(now time.Duration, id paxos.ReplicaID) {
	if l.beginning(now, true) && id < paxos.MaxReplicas {
		l.givenUp = l.givenUp.With(id)
	}
}

// foundingWhy returns the reason why a new group does not serve yet.
func (l *levels) foundingWhy(others paxos.Members) string {
	var silent []int
	for id := range others.All() {
		if !l.reports.of[id].known {
			silent = append(silent, int(id))
		}
	}
	if len(silent) == 0 {
		return "the group is new, and its members agree on a feature level"
	}
	return "the group is new, and begins when all its members have named their release: " +
		describeMembers(silent, "is not heard: start or replace it", "are not heard: start or replace them")
}

// Founding reports whether the group is new, and this replica does not know its first
// level yet. An empty member cannot tell its group from a new one.
func (r *Replica) Founding() bool { return r.levels.founding(r.leading) }

// AwaitsFirstCommand reports whether this replica has a first command, and its group has a level but no batch yet.
func (r *Replica) AwaitsFirstCommand() bool { return r.levels.awaitsFirstCommand() }

// tickFounding makes a leader write the first entries of its group.
func (r *Replica) tickFounding() {
	l := &r.levels
	switch {
	case !r.Founding() || !r.leading || r.core.Applied() < r.core.Last():
	case r.AwaitsFirstCommand():
		r.proposeAtOnce([][]byte{r.opts.FirstCommand})
	case l.all > l.group:
		r.proposeLevel(l.all)
	}
}

// BeginAt raises a sharded group that holds nothing yet to the level of its shardmasters,
// without the upgrade delay. It reports whether the group may take its first config, because
// it has the highest possible level. A group that has begun waits no longer for silent members.
func (r *Replica) BeginAt(shardmasters release.Level) (ready bool) {
	l := &r.levels
	if l.mustRise() {
		return false
	}
	if !r.leading || l.all == 0 {
		ready = r.leading && l.group > release.Initial
		if r.leading && !ready {
			l.awaitedUntil = r.now.Mono + levelFresh
		}
		return ready
	}
	first := min(l.all, max(shardmasters, l.floor))
	if first > l.group && r.core.Applied() == r.core.Last() {
		r.proposeLevel(first)
	}
	return first <= l.group
}
