package replica

import (
	"cmp"
	"slices"
	"time"

	"diskv/paxos"
)

// Hold keeps a snapshot, and the log after it, although a newer snapshot covers them.
type Hold struct {
	Slot     paxos.Slot // of the snapshot; 0: the log from its beginning
	Deletion paxos.Slot // of the mass deletion that caused the hold
	Until    int64      // log time, ns
}

// deletionHolds keeps the state from before a mass deletion. A FLUSHALL by mistake reaches every member at once.
// It also makes the data small, so a snapshot would follow within a second, and drop the last files
// that had the keys. So a mass deletion puts a hold on the newest snapshot and the log after it, for
// Options.UndoTime or until the disk is low. Times are log time in ns.
//
// Invariants:
//  1. the slots of holds ascend, and none is above that of the newest snapshot
//  2. the log has no gap after the slot gapless
type deletionHolds struct {
	opts       *Options
	machine    *machine
	diskBudget *diskBudget
	out        *outbox

	holds   []Hold     // never changed in place, because outputs share them
	seen    uint64     // slot of the last mass deletion that was considered
	gapless paxos.Slot // of the last snapshot that was loaded
	log     logRuler
}

const (
	// holdsPerUndoTime limits the kept snapshots. The end of a hold is rounded up to this
	// fraction of UndoTime, and deletions with the same end share a hold.
	holdsPerUndoTime = 12
	// surelyHeld is the number of the newest holds that last however long the log grows. More
	// holds show a workload whose mass deletions are routine, such as a queue.
	surelyHeld = 3
	// The held log takes disk space. So an older hold ends when the log after its deletion exceeds
	// the sum of these multiples of SnapshotMinBytes and of the data.
	heldPerMinBytes, heldPerData = 64, 4
	// deletionPause is the longest pause within a mass deletion, as a multiple of IdleTime.
	deletionPause = 20
)

// The texts of the events that end holds before their time, although the disk has space.
const (
	EventHoldsReplaced = "the leader's snapshot replaces the state before a mass deletion: other members may still have it"
	EventHoldOutgrown  = "the state before a mass deletion is no longer kept, because more have followed and their log would delay a restart: --archive keeps every moment"
)

// RestoreHolds takes the holds that the driver has stored, lowest slot first. The driver
// calls it after the replay and before Start.
func (r *Replica) RestoreHolds(stored []Hold) {
	if r.unreadable.active() {
		return
	}
	s := &r.snapshots
	for _, h := range stored {
		h.Slot = min(h.Slot, s.newest.Slot)
		r.deletionHolds.add(h)
	}
	if len(stored) > 0 {
		s.discountCovered()
	}
}

// HoldsDeletion reports whether this member keeps the files from before a mass deletion, or has yet to decide on that.
func (r *Replica) HoldsDeletion() bool {
	u := &r.deletionHolds
	if len(u.holds) > 0 {
		return true
	}
	if u.machine.undoable == nil {
		return false
	}
	slot, _ := u.machine.undoable.MassDeletion()
	return slot > u.seen
}

// logLimit returns the size of the log after a deletion that ends its hold.
func (u *deletionHolds) logLimit() int64 {
	return heldPerMinBytes*u.opts.SnapshotMinBytes + heldPerData*u.machine.Bytes()
}

// add adds a hold that is not before the last one, and reports whether that changed anything.
// The last hold serves for both if it ends as late by time, and almost as late by the log.
func (u *deletionHolds) add(h Hold) bool {
	kept := u.holds
	if n := len(kept) - 1; n >= 0 {
		last := kept[n]
		near := u.log.after(last.Deletion)-u.log.after(h.Deletion) <= u.logLimit()/holdsPerUndoTime
		if near && last.Until >= h.Until && (last.Slot == h.Slot || last.Slot >= u.gapless) {
			return false
		}
		if last.Slot == h.Slot {
			kept, h.Until = kept[:n], max(h.Until, last.Until)
		}
	}
	u.holds = append(slices.Clip(kept), h)
	return true
}

// consider holds the newest snapshot if the machine has executed a mass deletion since
// the last call. It must run before a snapshot can cover that deletion.
func (u *deletionHolds) consider(now int64, newest paxos.Slot) {
	m := u.machine.undoable
	if m == nil {
		return
	}
	slot, at := m.MassDeletion()
	if slot <= u.seen {
		return
	}
	u.seen = slot
	span := int64(u.opts.UndoTime)
	step := max(span/holdsPerUndoTime, 1)
	h := Hold{Slot: newest, Deletion: paxos.Slot(slot), Until: (at + span + step - 1) / step * step}
	if h.Until <= now {
		return
	}
	if !u.diskBudget.mayHold() {
		u.out.warn("mass deletion: the disk is too low to keep the earlier state", "slot", slot)
		return
	}
	if u.add(h) {
		u.out.Holds = new(u.holds)
		u.out.event("mass deletion: the earlier snapshot and log stay; see docs/undo.md",
			"slot", slot, "snapshot", h.Slot, "for", time.Duration(h.Until-now).Round(time.Second))
	}
}

// expire ends the holds whose time has passed or whose log is too long. A low disk ends all of them.
// It reports whether it has ended some, so that their files can be dropped.
func (u *deletionHolds) expire(now int64) bool {
	holds := u.holds
	over := func(h Hold) bool { return h.Until <= now }
	switch {
	case len(holds) == 0:
	case !u.diskBudget.mayHold():
		u.out.warn("the disk is low: the state before a mass deletion is no longer kept", "snapshot", holds[0].Slot)
		u.keep(nil)
	case slices.ContainsFunc(holds, over):
		u.out.event("the time to undo a mass deletion has passed", "snapshot", holds[0].Slot)
		u.keep(slices.DeleteFunc(slices.Clone(holds), over))
	case len(holds) > surelyHeld && u.log.after(holds[0].Deletion) > u.logLimit():
		u.out.warn(EventHoldOutgrown, "slot", holds[0].Deletion, "snapshot", holds[0].Slot, "limit", u.logLimit())
		u.keep(holds[1:])
	}
	return len(u.holds) < len(holds)
}

// keep ends all other holds.
func (u *deletionHolds) keep(rest []Hold) { u.holds, u.out.Holds = rest, &rest }

// interrupt records that the state continues from a received snapshot. The holds still
// cover their deletions, but no later ones. Misleading holds end.
func (u *deletionHolds) interrupt(loaded paxos.Slot, misleading bool) {
	u.gapless, u.seen = loaded, uint64(loaded)
	if misleading && len(u.holds) > 0 {
		u.out.warn(EventHoldsReplaced, "snapshot", u.holds[0].Slot)
		u.keep(nil)
	}
}

// restart ends all holds, because healing has replaced their files by the snapshot of a slot.
func (u *deletionHolds) restart(slot paxos.Slot) {
	if len(u.holds) > 0 {
		u.out.warn("the files from before a mass deletion move to quarantine: use that directory to undo it", "snapshot", u.holds[0].Slot)
		u.keep(nil)
	}
	u.gapless, u.seen = slot, uint64(slot)
}

// shrinking reports whether a mass deletion may have begun. A snapshot would then destroy
// the keys that it has deleted so far.
func (u *deletionHolds) shrinking(now int64) bool {
	m := u.machine.undoable
	return m != nil && m.Shrinking() != 0 && now < m.Shrinking()+int64(deletionPause*u.opts.IdleTime)
}

// logRuler estimates the size of the log after a slot. It remembers the offsets of some entries.
//
// Invariants:
//  1. the slots and the offsets of ticks ascend
type logRuler struct {
	end   int64 // bytes of all records since the start, with the replayed ones
	ticks []logTick
}

type logTick struct {
	slot   paxos.Slot
	offset int64
}

// tickBytes is the least distance between two ticks. The ticks of 1 GiB of log take 1 MiB.
const tickBytes = 16 << 10

// add counts a record at the end of the log.
func (l *logRuler) add(rec Record) {
	last := logTick{offset: -tickBytes}
	if n := len(l.ticks); n > 0 {
		last = l.ticks[n-1]
	}
	if rec.Kind != RecordState && rec.Slot > last.slot && l.end >= last.offset+tickBytes {
		l.ticks = append(l.ticks, logTick{rec.Slot, l.end})
	}
	l.end += recordCost(rec)
}

// after returns the size of the log after a slot. The result is never too large.
func (l *logRuler) after(s paxos.Slot) int64 {
	if later := l.ticksAfter(s); len(later) > 0 {
		return l.end - later[0].offset
	}
	return 0
}

// before returns a slot after which the log has about so many bytes before the entry of another slot, or 0 if it has fewer.
func (l *logRuler) before(s paxos.Slot, bytes int64) paxos.Slot {
	earlier := l.ticks[:len(l.ticks)-len(l.ticksAfter(s))]
	if len(earlier) == 0 {
		return 0
	}
	from := earlier[len(earlier)-1].offset - bytes
	i, _ := slices.BinarySearchFunc(earlier, from, func(t logTick, offset int64) int { return cmp.Compare(t.offset, offset) })
	return earlier[i].slot - 1
}

// drop forgets the slots up to through.
func (l *logRuler) drop(through paxos.Slot) { l.ticks = l.ticksAfter(through) }

func (l *logRuler) ticksAfter(s paxos.Slot) []logTick {
	i, _ := slices.BinarySearchFunc(l.ticks, s+1, func(t logTick, s paxos.Slot) int { return cmp.Compare(t.slot, s) })
	return l.ticks[i:]
}
