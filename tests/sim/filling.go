package sim

import (
	"syscall"
	"time"

	"diskv/paxos"
)

// In some runs the disks of several members have a limited size for a while. Their free space then follows from their files, so it passes
// each threshold of the replica's account. A snapshot or a value file that does not fit fails, and a log write ends the process.

// startFilling limits some disks among the other faults.
func (w *group) startFilling() {
	d := w.newDice(131)
	if w.light || !d.chance(0.15) {
		return
	}
	step := min(w.plan.replica.SnapshotMinBytes, 16<<10)
	w.sometimes(d, 3*time.Second, func() {
		for _, n := range w.members(func(*node) bool { return d.chance(0.6) }) {
			free := leastDisk + d.Int64N(12*step)
			if d.chance(0.4) { // another program has taken the rest
				free = 1 + d.Int64N(2*step)
			}
			n.disk.size = n.disk.used() + free
			w.printf("the disk of member %v has %d bytes free", n, free)
			w.after(d.around(2*time.Second), func() { n.disk.size = 0 })
		}
	})
}

// startStarving keeps the disk of one member low for so long that it asks for a copy, if that would free enough.
func (w *group) startStarving() {
	d := w.newDice(132)
	if w.light || !d.chance(0.15) {
		return
	}
	w.sometimes(d, 4*time.Second, func() {
		n := w.drawNode(d)
		n.resources.FreeDisk = leastDisk - 1
		w.printf("the disk of member %v stays low", n)
		w.after(d.around(8*time.Second), func() { n.resources.FreeDisk = 0 })
	})
}

// markAskedCopy marks the report of a member with a sound state that asks for a copy because of its low disk.
func (n *node) markAskedCopy(e paxos.Envelope) {
	report, ok := e.Message.(paxos.Report)
	if !ok || report.Reload == 0 || n.rep.StateDiffers() {
		return
	}
	if report.FreeDisk != 0 && report.FreeDisk < leastDisk {
		n.w.mark("values: low member asks for a copy")
	}
}

func (d *disk) used() (bytes int64) {
	if d.log != nil {
		for _, s := range d.log.segments {
			for _, r := range s.records {
				bytes += int64(len(r.Payload))
			}
		}
	}
	for _, file := range d.snapshots {
		bytes += int64(len(file))
	}
	for _, f := range d.values.files {
		if f.uses > 0 {
			bytes += f.info.Size
		}
	}
	return bytes + int64(len(d.partial.data))
}

// free returns the free bytes of a limited disk, and at least one. Otherwise it returns 0, which stands for an unknown size.
func (d *disk) free() int64 {
	if d.size == 0 || d.w.calm {
		return 0
	}
	return max(d.size-d.used(), 1)
}

// admit returns the error for a write that does not fit.
func (d *disk) admit(bytes int) error {
	if free := d.free(); free != 0 && int64(bytes) >= free {
		return syscall.ENOSPC
	}
	return nil
}

// appendRecords executes that part of an output.
func (n *node) appendRecords() {
	n.disk.ask(write{records: n.out.Records, sync: n.out.Sync})
	var queued int
	for _, wr := range n.disk.queue {
		for _, r := range wr.records {
			queued += len(r.Payload)
		}
	}
	if n.disk.admit(queued) != nil {
		n.w.mark("log write on a full disk")
		n.w.kill(n)
	}
}
