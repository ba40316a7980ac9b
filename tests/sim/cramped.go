package sim

import (
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/diskspace"
	"diskv/paxos"
	"diskv/replica"
)

// In some runs the disks have no room for a copy beside the member's own data, so a member that needs a snapshot must
// ask for the group's permission. These disks stay that small after the faults, if the group can give it. The rules are:
//
//  1. A member gives up data only while the others that have their disks are a quorum, and have every slot in its log.
//  2. No member gives up its log while another one that has done so does not vote yet, unless that has had time to lose its permit.
//  3. A member gives up data only while another one has an intact copy of each value.
//  4. A member gives up only its value files, if that is enough, and another one has a newer snapshot with intact values.

// room is the part of a disk that has to do with copies.
type room struct {
	cramped     bool // a copy does not fit beside other data
	refused     bool // a copy has failed for that reason, and none has arrived since
	quarantined bool // the member has given up its log, and still has those files
	gaveUp      bool // and does not vote yet
	crossed     bool // the disk is cramped even for the first copy after the faults; see crossing.go

	request  uint64 // the last Output.Verify
	scrubbed bool   // the values were intact at the last such scrub
}

// maxMakingRoom extends maxSettle for each member that has to give up its data.
const maxMakingRoom = 8 * time.Second

// leastPermitTime is the silence that ends a permit, less the delay of a permission and the drift of the clocks.
const leastPermitTime = 20 * time.Second

// startCramping makes disks small, and keeps two members away for so long that both need a copy.
func (w *group) startCramping() {
	d := w.newDice(97)
	if w.plan.size < 3 || w.steward != nil || w.plan.doom != 0 || !d.chance(0.3) {
		return
	}
	for _, n := range w.nodes {
		n.disk.room.cramped = true
	}
	w.sometimes(d, 4*time.Second, func() {
		for _, i := range d.Perm(len(w.nodes))[:2] {
			if n := w.nodes[i]; n.rep != nil {
				n.crash()
				w.after(d.around(time.Second), func() { w.revive(n) })
			}
		}
	})
}

// shortage returns the error for a copy that does not fit, or nil. The disk has just enough room while a lost disk, a lack of other
// members or an old release keeps the group from permitting anything after the faults.
func (n *node) shortage() error {
	w, r := n.w, &n.disk.room
	lostByFault := func(o *node) bool { return !o.intact() && !o.disk.room.gaveUp }
	helpers := w.places(func(o *node) bool { return o != n && o.intact() && !o.disk.room.refused })
	switch {
	case !r.cramped || w.unchecked() || slices.ContainsFunc(w.nodes, lostByFault):
	case w.calm && (w.level < release.Standings || !w.membership().Voters.Majority(helpers) || !r.refused) && !r.crossed:
	case n.disk.lacksValues():
	case r.quarantined:
		return &diskspace.Shortage{Lacking: 1, Quarantined: 1}
	case !r.gaveUp:
		r.refused = true
		if len(w.members(func(o *node) bool { return o.disk.room.refused })) > 1 {
			w.mark("two members lack room for a copy")
		}
		return &diskspace.Shortage{Lacking: 1, Own: 1, Values: n.valueBytes()}
	}
	return nil
}

// valueBytes returns the part of a shortage that the value files would cure. At some members they are too small.
func (n *node) valueBytes() int64 {
	if len(n.namedFiles()) == 0 || n.id == 2 {
		return 0
	}
	return 1
}

// lacksValues reports whether the newest snapshot has given up its value files.
func (d *disk) lacksValues() bool { return d.newestSnapshot() < d.values.discardedBelow }

// discardValues checks a member that gives up its value files, and starts it again without them.
func (n *node) discardValues(newest paxos.Slot) {
	w := n.w
	// No protocol can know of rot behind a scrub. The values must then be intact at the keeper, which has the same ones or newer ones.
	rottedUnseen := func(o *node) bool {
		keeper := w.values.keeper
		seen := slices.ContainsFunc(o.namedFiles(), func(f *valueFile) bool { return f.damaged })
		return o.disk.room.scrubbed && !seen && keeper != nil && keeper != n && keeper.hasIntactValues()
	}
	holds := func(o *node) bool {
		return o != n && o.disk.newestSnapshot() > newest && (o.hasIntactValues() || rottedUnseen(o))
	}
	if w.choose(holds) == nil {
		w.fail("member %v gives up its values, although no other member has a newer snapshot with intact ones", n)
	}
	w.mark("values: files given up for a copy")
	if n.disk.room.crossed {
		w.mark("values: data given up after all members rot")
	}
	n.crash()
	n.disk.values.discardedBelow = newest + 1
	if n.disk.lacksValues() {
		for _, f := range n.disk.values.files {
			f.cut(0)
		}
	}
	w.after(n.dice.between(0, 10*time.Millisecond), func() { w.revive(n) })
}

// makesRoom reports whether the member may give up data at any moment, which counts like the loss of its disk.
func (n *node) makesRoom() bool { return n.disk.room.refused || n.disk.room.gaveUp }

// giveUpLog checks a member that declares its disk lost to make room, and moves its data into quarantine.
func (n *node) giveUpLog() {
	w := n.w
	n.checkOthersHold(n.rep.Status().Last)
	if other := w.choose(func(o *node) bool { return o != n && o.disk.room.gaveUp && w.now < o.madeRoom+leastPermitTime }); other != nil {
		w.fail("member %v gives up its log before member %v votes again", n, other)
	}
	w.mark("log given up for a copy")
	if n.disk.room.crossed {
		w.mark("values: data given up after all members rot")
	}
	n.crash()
	w.lost(n)
	n.disk.damage()
	n.disk.room.quarantined = true
	n.disk.room.gaveUp = true
	n.madeRoom = w.now
	w.after(n.dice.between(0, 10*time.Millisecond), func() { w.revive(n) })
}

// verify scrubs the files for a member that wants to give up data, and again until their damage is repaired.
func (n *node) verify(request uint64) {
	n.disk.room.request = request
	n.later(scrubTime, func() {
		if request != n.disk.room.request {
			return
		}
		n.disk.values.scrub()
		sound := n.hasSoundValues()
		n.disk.room.scrubbed = n.hasIntactValues()
		n.w.mark("files verified for a member that gives up data")
		n.put(func(r *replica.Replica) { r.FilesVerified(request, sound) })
		if !sound {
			n.verify(request)
		}
	})
}

// scrubTime is the duration of such a scrub.
const scrubTime = 100 * time.Millisecond

// discardQuarantine checks and executes that part of an output.
func (n *node) discardQuarantine() {
	n.checkOthersHold(0)
	n.w.mark("quarantine given up for a copy")
	n.disk.room.quarantined = false
}

func (n *node) checkOthersHold(slot paxos.Slot) {
	holders := n.w.places(func(o *node) bool {
		return o != n && o.intact() && max(paxos.Slot(len(o.facts.newest)), o.disk.newestSnapshot()+1) > slot
	})
	if !n.w.membership().Voters.Majority(holders) {
		n.w.fail("member %v gives up data, although only the members %v have slot %d", n, holders, slot)
	}
	if n.w.choose(func(o *node) bool { return o != n && o.intact() && !o.disk.lacksValues() && o.hasIntactValues() }) == nil {
		n.w.fail("member %v gives up data, although each other member has a damaged value", n)
	}
}

// roomDelay returns the further time that the members may need after the faults.
func (w *world) roomDelay() (delay time.Duration) {
	for _, g := range w.groups {
		delay = max(delay, time.Duration(len(g.members((*node).makesRoom)))*maxMakingRoom)
	}
	return delay
}
