package deletions

import (
	"maps"
	"slices"
)

// A program may empty its buffer every minute, and each time that looks like the deletion of a queue. Only the repetition tells
// them apart. So the first two deletions of a large key are announced, and a third one of a similar size withdraws them.
// So it is with one write that deletes the same many keys again, as the invalidation of a cache does.
// The member keeps its files all the same, because a wrong job may repeat itself too.

const (
	// routineCount is the number of the similar deletions that make a habit.
	routineCount = 3
	maxHabits    = 64 // of a program
)

// habit has the similar deletions of the same large keys.
type habit struct {
	bytes  int64      // of the largest one
	writes []Position // the first few
}

func (h *habit) isRoutine() bool { return len(h.writes) == routineCount }

// isContinuedBy reports whether a deletion of some bytes is like the earlier ones. A small one does not excuse a large one.
func (h *habit) isContinuedBy(bytes int64) bool {
	return bytes <= usualGrowth*h.bytes && (h.isRoutine() || h.bytes <= usualGrowth*bytes)
}

// habits has the habits of a program, by [Effect.largeKeys] or [Effect.leastName].
type habits map[uint64]habit

// record adds a write that has deleted large keys or many, and returns whether it is routine.
func (hs *habits) record(at Position, e *Effect) (routine bool) {
	keys := e.largeKeys
	if e.deleted() >= fewKeys {
		keys = e.leastName
	} else if !e.deletesBytes(fewBytes) {
		return false
	}
	if keys == 0 {
		return false
	}
	h, known := (*hs)[keys]
	if *hs == nil || !known && len(*hs) >= maxHabits {
		*hs = habits{}
	}
	if !h.isContinuedBy(e.Bytes) {
		h = habit{}
	}
	h.bytes = max(h.bytes, e.Bytes)
	if !h.isRoutine() {
		h.writes = append(h.writes, at)
	}
	(*hs)[keys] = h
	return h.isRoutine()
}

// explain reports whether all large keys of a mass deletion have gone by routine, and whether it has little else.
func (hs habits) explain(d *Deletion) bool {
	begins, ends := false, false
	for _, h := range hs {
		if !h.isRoutine() && slices.ContainsFunc(h.writes, d.spans) {
			return false
		}
		begins = begins || slices.Contains(h.writes, d.First)
		ends = ends || slices.Contains(h.writes, d.Last.Position)
	}
	return begins && ends && (d.Keys < fewKeys || d.First == d.Last.Position)
}

// forget drops the habits that have a write of a mass deletion. What an operator has undone was no routine.
func (hs habits) forget(d *Deletion) {
	maps.DeleteFunc(hs, func(_ uint64, h habit) bool { return slices.ContainsFunc(h.writes, d.spans) })
}

// spans reports whether a position lies between the first and the last write.
func (d *Deletion) spans(at Position) bool { return !at.precedes(d.First) && !d.Last.precedes(at) }

// withdraw ends the announcements that the habits of a program explain.
func (w *Watch) withdraw(p *program) {
	for _, d := range w.Found() {
		if !p.habits.explain(&d) {
			continue
		}
		w.retire(func(first Position) bool { return first == d.First })
		for _, r := range []*run{&p.deleters, &p.others} {
			if r.announced == d.First {
				*r = run{}
			}
		}
	}
}

// A wrong LTRIM costs as much as the deletion of its key. But capping trims too, and so does a consumer that takes batches.
// Capping leaves most of the key, and a batch is like the one before it.

const (
	// usualGrowth is the factor by which a routine trim or deletion may exceed the last one of its key.
	usualGrowth = 4
	maxTrims    = 1024
)

// trim is the removal of a range of elements.
type trim struct {
	key          uint64 // a hash
	before, lost int64  // bytes
	at           Position
}

// trims has the last trim of each key. The store tells only of large ones.
type trims map[uint64]trim

// record notes the trim of a write, and returns whether it is a mass deletion.
func (ts *trims) record(at Position, e *Effect, after Size) (mass bool) {
	t := e.trim
	if t.lost == 0 {
		return false
	}
	usual := t.lost <= usualGrowth*(*ts)[t.key].lost
	if *ts == nil || len(*ts) >= maxTrims {
		*ts = trims{}
	}
	t.at = at
	(*ts)[t.key] = t
	return !usual && 2*t.lost > t.before && min(t.lost, e.Freed) >= largeBytes(after.Bytes+e.Freed)
}
