package replica

import (
	"cmp"
	"iter"

	"diskv/internal/state/cold"
	"diskv/internal/state/sizing"
	"diskv/paxos"
)

// logOf reads the log among the files of a member, for [cold.Machine.Rerun].
func logOf(files cold.Snapshots) cold.Log {
	return func(after uint64) iter.Seq[cold.Step] {
		return func(yield func(cold.Step) bool) {
			l := stepReader{done: paxos.Slot(after), waiting: map[paxos.Slot]paxos.Entry{}, yield: yield}
			files.Entries(l.take)
			l.yieldThrough(l.done + paxos.Slot(len(l.waiting)))
		}
	}
}

// stepReader turns the records of a log into steps. A slot may have several records, of which the last one before its commit counts.
type stepReader struct {
	done    paxos.Slot
	waiting map[paxos.Slot]paxos.Entry
	batches batchReader
	yield   func(cold.Step) bool
	ended   bool
}

func (l *stepReader) take(slot uint64, payload []byte) (more bool) {
	if paxos.Slot(slot) <= l.done {
		return true
	}
	e, err := ReadEntry(Record{Kind: RecordEntry, Slot: paxos.Slot(slot), Payload: payload})
	if err != nil {
		return false
	}
	l.waiting[e.Slot] = e.Entry
	l.yieldThrough(e.Commit)
	return !l.ended
}

func (l *stepReader) yieldThrough(last paxos.Slot) {
	for l.done < last && !l.ended {
		e, present := l.waiting[l.done+1]
		step, err := l.stepOf(e)
		if !present || err != nil {
			l.ended = true
			return
		}
		delete(l.waiting, e.Slot)
		l.done = e.Slot
		l.ended = !l.yield(step)
		l.batches.release()
	}
}

func (l *stepReader) stepOf(e paxos.Entry) (step cold.Step, err error) {
	step.Slot = uint64(e.Slot)
	if e.Kind == paxos.KindLevel {
		step.Level, err = ReadLevel(e.Value)
	}
	if e.Kind != paxos.KindBatch {
		return step, err
	}
	b, err := l.batches.read(e.Value)
	step.Batch = &cold.Batch{
		Time: b.Time, WallOffset: b.WallOffset, Leap: b.Leap,
		MemoryLimit: b.MemoryLimit, WorkingMemory: cmp.Or(b.WorkingMemory, sizing.MinWorking), Commands: b.Commands,
	}
	return step, err
}
