package sim

import (
	"slices"

	"diskv/paxos"
	"diskv/replica"
)

// This file checks the choice of snapshots: a restart repeats little work, and the state
// before a mass deletion stays on the disk.

// deletion is a mass deletion that a member has executed.
type deletion struct {
	slot paxos.Slot
	at   int64 // log time
}

// noteDeletion takes some commands for mass deletions, the same on every member.
func (m *machine) noteDeletion(command []byte) {
	if n := m.node; n.w.plan.massive > 0 && hash(command)>>8%n.w.plan.massive == 0 {
		again := m.deletion.slot == paxos.Slot(m.slot) // a member decides once for each slot, and may have had a low disk then
		m.deletion = deletion{paxos.Slot(m.slot), m.logTime}
		if !again {
			n.deletions = append(n.deletions, m.deletion)
		}
	}
}

// MassDeletion implements replica.Undoable.
func (m *machine) MassDeletion() (uint64, int64) { return uint64(m.deletion.slot), m.deletion.at }

// Shrinking implements replica.Undoable.
func (m *machine) Shrinking() int64 {
	if m.store == nil {
		return 0
	}
	return m.store.Shrinking()
}

// storeHolds replaces the holds on the disk, if they have changed. From then on the disk owes
// the states before the deletions that the process has executed.
func (n *node) storeHolds(holds *[]replica.Hold) {
	d := n.disk
	if holds != nil {
		if len(*holds) < len(d.holds) {
			n.w.mark("hold ended")
		}
		d.holds = *holds
	}
	d.owed, n.deletions = append(d.owed, n.deletions...), nil
}

// forgiveDeletions forgets the deletions whose time has passed, or all of them.
func (n *node) forgiveDeletions(all bool) {
	now, _ := n.rep.LeaderTime()
	over := func(e deletion) bool {
		return all || n.resources.FreeDisk != 0 || n.disk.size != 0 || e.at+int64(n.w.plan.replica.UndoTime) <= now
	}
	n.disk.owed, n.deletions = slices.DeleteFunc(n.disk.owed, over), slices.DeleteFunc(n.deletions, over)
}

// checkOwed checks that the disk has a state before each recent deletion, and the log since.
func (d *disk) checkOwed() {
	for _, e := range d.owed {
		kept := d.log.dropped == 0
		for slot := range d.snapshots {
			kept = kept || d.log.dropped <= slot && slot < e.slot
		}
		if !kept {
			d.w.fail("member %d cannot undo the mass deletion in slot %d", d.node.id, e.slot)
		}
		if d.newestSnapshot() >= e.slot {
			d.w.mark("state before a mass deletion kept")
		}
	}
}

// checkUnsavedWork checks that a replica asks for a snapshot when a restart would repeat much
// more work than the size of its state justifies.
func (n *node) checkUnsavedWork(st *replica.Status) {
	const workPerByte = 32
	m := n.machine()
	if m.unsaved <= 2*workPerByte*(m.Bytes()+n.opts.SnapshotMinBytes) || m.open || m.paused || m.slot != uint64(st.Applied) {
		return
	}
	if !st.Saving && !st.SavingFailed && !st.StateDiffers && st.Receiving.Slot == 0 && st.Applied > st.Snapshot.Slot {
		n.w.fail("a restart of member %d would repeat %d ns of work for %d bytes", n.id, m.unsaved, m.Bytes())
	}
}
