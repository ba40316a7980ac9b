package replica

import (
	"time"

	"diskv/internal/state/diskspace"
	"diskv/paxos"
)

// With values on disk, a copy does not fit beside a member's files. If the member gave up all of them, it could not vote
// until the end of the copy. One lost disk meanwhile would end the group, and after an earlier one no quorum could give the
// permit. But the bulk of the files are values, and a vote needs none. So the member gives up only its value files:
//
//  1. It says so in its standings, and the others verify their files (verification.go).
//  2. It judges their standings itself; see [valueHolders]. No slot has to be chosen, because it forgets no vote.
//  3. The driver marks the newest snapshot, and starts the member again. That start, and any later one, deletes the files.
//  4. The member has no state until a newer snapshot arrives. It votes, but is not sound, and so holds values for nobody.

// valueHolders is a member's view of those that keep the values which it gives up.
//
// The source of the refused copy must be one of them. Its snapshot is newer than the member's own, and with the log after
// it replaces each value there. Two members cannot rely on each other in this way, so the newest snapshot keeps its values.
//
// One holder is enough for safety, but its disk may fail too. So the member waits for a quorum, and does without only those
// members for which it might wait for ever.
type valueHolders struct {
	now         time.Duration
	self        paxos.ReplicaID
	members     *paxos.Membership
	diskReports *diskReports

	source  paxos.ReplicaID // of the copy
	offered paxos.Slot      // of the copy
	last    paxos.Slot      // of the member's own log
}

// spare reports whether the group can do without the member's value files.
func (h valueHolders) spare() bool {
	if h.members.Leaving != 0 || !h.holds(h.source) {
		return false
	}
	others := h.members.Voters.Without(h.self)
	counted := others.Where(h.holds) | others.Where(h.waitsForRoom) | others.Where(h.leftAhead)
	return counted == others || h.members.Voters.Majority(counted) // two voters have no quorum of others
}

// holds reports whether a member has the state of the copy or a later one, and has verified its files. It need not vote.
func (h valueHolders) holds(id paxos.ReplicaID) bool {
	m := h.diskReports.recent(h.now, id)
	return holdsData(m) && m.Verified.Has(h.self) && m.Copies.Applied >= h.offered
}

// waitsForRoom reports whether another member needs room for a copy too, and goes after this one. A permit may need this
// member's vote. Those that give up only values go in the order of their ids.
func (h valueHolders) waitsForRoom(id paxos.ReplicaID) bool {
	m := h.diskReports.recent(h.now, id)
	return !m.Sound && m.Ask != 0 || m.ForValues && id > h.self
}

// leftAhead reports whether another member has long been silent, and the group has chosen the slot of the copy without this one.
// This one's values are then outdated. Otherwise it may share the newest writes with the source alone.
func (h valueHolders) leftAhead(id paxos.ReplicaID) bool {
	return h.offered > h.last && h.diskReports.silence(h.now, id) >= permitSilence
}

// fitsWithoutValues reports whether this member may give up its value files for the copy of a shortage, and would then have room.
func (r *Replica) fitsWithoutValues(short *diskspace.Shortage) bool {
	if r.digests.discardedValues() {
		return false
	}
	return short.Lacking <= short.Values && r.download.Refused().Snapshot.Slot > r.snapshots.newest.Slot
}

// considerDiscardingValues gives up the value files, if this member needs their space and the group can spare them.
func (r *Replica) considerDiscardingValues() {
	if r.neededDiscard() != discardValues || r.healing.active {
		return
	}
	refused := r.download.Refused()
	holders := valueHolders{
		now: r.now.Mono, self: r.id.Index, members: r.Members(), diskReports: &r.diskReports,
		source: refused.Source, offered: refused.Snapshot.Slot, last: r.core.Last(),
	}
	if holders.spare() {
		r.out.DiscardValues = new(r.snapshots.newest)
	}
}

// awaitCopy drops the loaded state of a member that has given up its value files. A repair of these would take the space of the copy.
func (r *Replica) awaitCopy(loaded paxos.Slot) {
	r.abandonState()
	r.digests.reload = &reload{from: loaded + 1, forValue: true, discarded: true}
}
