package keyspace

import "diskv/shard"

// Change is one change by the present command, with the state before it.
type Change struct {
	DB      *Database
	Before  Item     // the previous item; the new one if the key was absent
	Existed bool     // the key was there
	shard   shard.ID // of the key
	removed uint64   // the shard's entry in removals before
	Vacated *vacated // if set, the database has lost all keys together
	Undo    func()   // if set, the change concerns no key, and undo takes it back
	Loss    Loss     // counts toward a mass deletion
}

const maxRetainedChanges = 1024

// Note adds a change to the journal of the present command.
func (s *Space) Note(c Change) { s.Journal = append(s.Journal, c) }

// RollBack undoes the changes of a command, the last one first. The observer
// does not hear of them.
func (s *Space) RollBack() {
	for i := len(s.Journal) - 1; i >= 0; i-- {
		c := &s.Journal[i]
		switch {
		case c.Undo != nil:
			c.Undo()
			continue
		case c.Vacated != nil:
			*c.DB, s.Keys, s.Expires, s.Bytes = c.Vacated.db, c.Vacated.keys, c.Vacated.expires, c.Vacated.bytes
			continue
		case c.Existed:
			s.Replace(c.DB, c.shard, c.Before)
		default:
			s.drop(c.DB, c.shard, c.Before.Key())
		}
		s.SetRemoved(c.DB, c.shard, c.removed)
	}
	s.ForgetChanges()
}

// ForgetChanges empties the journal, so that it keeps no old values in memory.
func (s *Space) ForgetChanges() {
	clear(s.Journal)
	s.Journal = s.Journal[:0]
	if cap(s.Journal) > maxRetainedChanges {
		s.Journal = nil
	}
}

// The smallest loss that can be a mass deletion.
const (
	FewKeys  = 32
	FewBytes = 32 << 10
)

// Loss is an amount of deleted data. It is negative for added data.
type Loss struct{ Keys, Bytes int64 }

// lossOfPut returns the loss from a new version of a key. A small shrinkage is none, because
// a queue that its workers empty has lost nothing.
func lossOfPut(old, it Item, existed bool) Loss {
	if !existed {
		return Loss{Keys: -1, Bytes: -it.Size()}
	}
	if bytes := old.Size() - it.Size(); bytes < 0 || bytes >= FewBytes {
		return Loss{Bytes: bytes}
	}
	return Loss{}
}

// LastChange returns the newest change of the present command, which must have one.
func (s *Space) LastChange() *Change { return &s.Journal[len(s.Journal)-1] }

// NetLosses offsets the losses of the changes from an index of the journal on. So a key that
// moves is no loss.
func (s *Space) NetLosses(first int) {
	for i := len(s.Journal) - 1; i > first; i-- {
		to, from := &s.Journal[first].Loss, &s.Journal[i].Loss
		*to, *from = Loss{to.Keys + from.Keys, to.Bytes + from.Bytes}, Loss{}
	}
}
