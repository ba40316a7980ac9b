package datadir

import (
	"fmt"

	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// ChosenLog finds the chosen entries in the records of a member's log, for a tool that applies them with a [replica.Player].
// A slot may have several records, of which the last one before its commit counts.
type ChosenLog struct {
	taken, commit paxos.Slot
	waiting       []paxos.Entry // from taken+1 on
}

// NewChosenLog returns the log after the slot of a snapshot.
func NewChosenLog(after paxos.Slot) *ChosenLog { return &ChosenLog{taken: after, commit: after} }

// Last returns the last accepted slot.
func (l *ChosenLog) Last() paxos.Slot { return l.taken + paxos.Slot(len(l.waiting)) }

// Add takes the next record of a scan, whose payload must not change. It fails if the log does not continue the slots so far.
func (l *ChosenLog) Add(rec wal.Record) error {
	if rec.Type == wal.TypeMark {
		return nil
	}
	if rec.Type != wal.TypeData {
		h, err := paxos.DecodeHardState(rec.Payload)
		if err != nil {
			return err
		}
		return l.Commit(h.Commit)
	}
	e, err := replica.ReadEntry(replica.Record{Kind: replica.RecordEntry, Slot: paxos.Slot(rec.Tag), Payload: rec.Payload})
	switch {
	case err != nil:
		return err
	case e.Slot <= l.commit: // a later leader has repeated it
	case e.Slot <= l.Last():
		l.waiting[e.Slot-l.taken-1] = e.Entry
	case e.Slot == l.Last()+1:
		l.waiting = append(l.waiting, e.Entry)
	default:
		return fmt.Errorf("entry of slot %d after slot %d", e.Slot, l.Last())
	}
	return l.Commit(e.Commit)
}

// Commit marks the slots up to one as chosen.
func (l *ChosenLog) Commit(through paxos.Slot) error {
	if through > l.Last() {
		return fmt.Errorf("commit index %d above the last entry, %d", through, l.Last())
	}
	l.commit = max(l.commit, through)
	return nil
}

// AcceptAll treats all accepted entries as chosen. That is only true of a member without peers.
func (l *ChosenLog) AcceptAll() { l.commit = l.Last() }

// Take yields and removes the chosen entries, in order.
func (l *ChosenLog) Take(yield func(paxos.Entry) bool) {
	for more := true; more && l.taken < l.commit; {
		e := l.waiting[0]
		l.waiting[0] = paxos.Entry{} // releases the value
		l.waiting = l.waiting[1:]
		l.taken++
		more = yield(e)
	}
}
