package replica

import (
	"cmp"
	"slices"

	"diskv/paxos"
)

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
	if rec.Kind == RecordEntry && rec.Slot > last.slot && l.end >= last.offset+tickBytes {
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

// drop forgets the slots up to through.
func (l *logRuler) drop(through paxos.Slot) { l.ticks = l.ticksAfter(through) }

func (l *logRuler) ticksAfter(s paxos.Slot) []logTick {
	i, _ := slices.BinarySearchFunc(l.ticks, s+1, func(t logTick, s paxos.Slot) int { return cmp.Compare(t.slot, s) })
	return l.ticks[i:]
}
