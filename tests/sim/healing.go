package sim

import (
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// startFileDamage lets running members find damage in their files, one or all at once. The repair replaces the
// whole log, so the checks of later votes and restarts show whatever it has forgotten.
//
// A crash before the repair is a lost disk where the group can bear one. Otherwise the old files turn out readable.
func (w *group) startFileDamage() {
	d := w.newDice(95)
	if !d.chance(0.25) {
		return
	}
	w.sometimes(d, 8*w.plan.replica.ElectionTimeout, func() {
		victims := []*node{w.drawNode(d)}
		if d.chance(0.2) {
			victims = w.nodes
		}
		for _, n := range victims {
			n.put(n.findDamage)
		}
	})
}

func (n *node) findDamage(r *replica.Replica) {
	if n.healing || !r.Identity().HasLog() || !n.disk.id.HasLog() {
		return
	}
	n.w.printf("member %v finds damaged files", n)
	n.healing = true
	n.held = nil
	n.disk.crash() // the old log takes no further record
	r.FilesDamaged()
	if n.dice.chance(0.1) {
		n.later(n.disk.syncTime(), n.crashUnhealed)
	}
}

func (n *node) crashUnhealed() {
	if w := n.w; n.healing && n.intact() && w.mayLose(n) && w.plan.faults[faultDamage] > 0 {
		w.kill(n)
		w.lost(n)
		n.disk.damage()
	}
}

// heal writes the snapshot, and later replaces the log.
func (n *node) heal(task *replica.HealTask) {
	n.later(n.dice.between(0, 20*time.Millisecond), func() {
		var info replica.SnapshotInfo
		if s := task.Snapshot; s != nil {
			info = n.disk.storeSnapshot(s.Header, must(encodeSnapshot(s.Header, s.Image.(*image))))
		}
		n.later(n.disk.syncTime(), func() {
			if n.suffers(n.w.plan.badSave / 4) {
				n.put(func(r *replica.Replica) { r.Healed(replica.SnapshotInfo{}, errDisk) })
				return
			}
			n.disk.rewriteLog(task, info.Slot)
			n.put(func(r *replica.Replica) {
				n.w.mark("files healed")
				n.healing = false
				n.forgiveDeletions(true)
				r.Healed(info, nil)
			})
		})
	})
}

// rewriteLog replaces the log by one that follows the snapshot of a slot. The holds end with their files.
func (d *disk) rewriteLog(task *replica.HealTask, slot paxos.Slot) {
	d.createLog(d.log.id, task.State)
	d.log.dropped = slot
	d.holds, d.owed = nil, nil
	var records []replica.Record
	for _, r := range task.Records {
		records = append(records, r.Joined())
		d.w.check.appended(d.node, r.Joined())
	}
	d.carryOut(write{records: records})
	d.dropSnapshots(slot)
}

// checkSilence fails for a vote of a member with damaged files.
func (n *node) checkSilence(m paxos.Message) {
	switch m.(type) {
	case paxos.Promise, paxos.Accepted:
		if n.healing {
			n.w.fail("member %v sends a %T, though its files are damaged", n, m)
		}
	}
}
