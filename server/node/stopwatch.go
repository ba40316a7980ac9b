package node

import (
	"time"

	"diskv/paxos"
	"diskv/replica"
)

// stopwatch divides the time of requests between the loop, the disk and the other members.
// It reads no clock for a request. It sums up the waits of the loop instead, and notes that
// sum when a slot becomes durable. So a busy loop never looks like a slow disk.
type stopwatch struct {
	now    time.Duration // uptime at the last start or end of the loop's work
	waited time.Duration // part of the uptime without work
	rounds uint64
	synced [keptSyncs]struct {
		slot   paxos.Slot
		waited time.Duration
	}
}

// keptSyncs is the number of slots whose syncs the stopwatch remembers. A request that
// outlasts so many later syncs did not wait for the disk.
const keptSyncs = 1024

func (w *stopwatch) beginWork(now time.Duration) {
	w.now, w.waited = now, w.waited+now-w.now
	w.rounds++
}

func (w *stopwatch) endWork(now time.Duration) { w.now = now }

// slotRange holds the slots from first to last. The zero value is empty.
type slotRange struct{ first, last paxos.Slot }

// slotsOf returns the last run of consecutive slots in records.
func slotsOf(records []replica.Record) (r slotRange) {
	for i := range records {
		switch s := records[i].Slot; {
		case s == 0:
		case r.first != 0 && s == r.last+1:
			r.last = s
		default:
			r = slotRange{s, s}
		}
	}
	return r
}

func (w *stopwatch) noteDurable(r slotRange) {
	for s := max(r.first, 1); s <= r.last; s++ {
		e := &w.synced[s%keptSyncs]
		e.slot, e.waited = s, w.waited
	}
}

// Timing is the way of a request through the event loop.
type Timing struct {
	Begun, Ended time.Duration // uptime
	// Disk is the wait for this member's log, and Quorum the further wait for other
	// members. The loop worked for the rest of the time.
	Disk, Quorum time.Duration

	waited time.Duration // of the stopwatch at Begun
}

// BeginTiming starts the timing of a request. Only the loop may call it.
func (n *Node) BeginTiming() Timing {
	w := &n.stopwatch
	return Timing{Begun: w.now, Ended: w.now, waited: w.waited}
}

// EndTiming completes the timing of a request that needed a slot to be durable. Only the
// loop may call it.
func (n *Node) EndTiming(t *Timing, slot paxos.Slot) {
	w := &n.stopwatch
	if e := w.synced[slot%keptSyncs]; e.slot == slot {
		t.Disk = max(e.waited-t.waited, 0)
	}
	if len(n.syncs) > 0 && n.syncs[0].begun <= t.Begun && n.syncs[0].slots.first <= slot {
		t.Disk = w.waited - t.waited // the request ends during a stalled sync
	}
	t.Ended, t.Quorum = w.now, w.waited-t.waited-t.Disk
}
