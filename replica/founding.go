package replica

import (
	"diskv/internal/release"
	"diskv/paxos"
)

// A new group has nothing to roll back to. So its first leader raises the level at once,
// to the highest one that all members support. It proposes no batch before that entry is
// applied, and a state machine recognizes a new group by this order.
//
// A sharded group takes no part. It follows its shardmasters; see [Replica.BeginAt].

// foundingPatience is the time for which a leader waits for the levels of all members.
const foundingPatience = levelFresh

// unwritten reports whether this replica has applied neither a batch nor a level entry.
func (r *Replica) unwritten() bool {
	return r.logTime == 0 && r.levels.group == release.First && r.opts.Level > release.First && r.id.Service != paxos.ServiceSharded
}

// Founding reports whether the group is new, and this replica does not know its first
// level yet. An empty member cannot tell its group from a new one.
func (r *Replica) Founding() bool { return r.unwritten() && !r.levels.inherited }

// tickFounding makes a leader write the first entry of its group. An empty batch records
// that the group stays at the first level.
func (r *Replica) tickFounding() {
	l := &r.levels
	switch {
	case !r.leading || r.core.Applied() < r.core.Last():
	case l.inherited || l.all == release.First:
		r.proposeAtOnce(nil)
	case l.all != 0:
		r.proposeLevel(l.all)
	case r.now.Mono >= l.ledAt+foundingPatience:
		r.warn("a member of the new group is silent, so the group begins at feature level 0.1: start the member, and run diskvctl upgrade finish")
		r.proposeAtOnce(nil)
	}
}

// BeginAt raises a sharded group that holds nothing yet to the level of its shardmasters,
// without the upgrade delay. It reports whether the group may take its first config: it
// has the highest possible level, or some member has not told its own in time.
func (r *Replica) BeginAt(shardmasters release.Level) (ready bool) {
	l := &r.levels
	if !r.leading || l.all == 0 {
		return r.leading && r.now.Mono >= l.ledAt+foundingPatience
	}
	first := min(l.all, shardmasters)
	if first > l.group && r.core.Applied() == r.core.Last() {
		r.proposeLevel(first)
	}
	return first <= l.group
}
