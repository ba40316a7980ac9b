package kv

import "diskv/shard"

// change is one change by the present command, with the state before it.
type change struct {
	db       *database
	before   item      // the previous item; the new one if the key was absent
	existed  bool      // the key was there
	shard    shard.ID  // of the key
	removed  uint64    // the shard's entry in removals before
	vacated  *vacated  // if set, the database has lost all keys together
	programs *programs // if set, only they have changed
	loss     loss      // counts toward a mass deletion
}

const maxRetainedChanges = 1024

// note adds a change to the journal of the present command.
func (s *Store) note(c change) { s.journal = append(s.journal, c) }

// commit ends the changes of a command and reports them to the observer and the listener.
func (s *Store) commit() {
	s.unsaved += int64(len(s.journal))
	for i := range s.journal {
		if at := s.journal[i].before.expiry(); s.journal[i].existed && at != 0 && at <= s.now() {
			s.expired++
		} else {
			s.noteLoss(&s.journal[i])
		}
	}
	s.waiters.noteChanges(s.journal)
	for _, p := range s.published {
		s.listener(p)
	}
	if s.observer != nil {
		for i := range s.journal {
			if c := &s.journal[i]; c.vacated != nil {
				s.observer.ChangedAll()
			} else if c.programs == nil {
				s.observer.Changed(c.before.key(), s.reaping)
			}
		}
	}
	s.forgetChanges()
}

// rollBack undoes the changes of a command, the last one first. The observer
// does not hear of them.
func (s *Store) rollBack() {
	for i := len(s.journal) - 1; i >= 0; i-- {
		c := &s.journal[i]
		switch {
		case c.programs != nil:
			s.programs = c.programs
			continue
		case c.vacated != nil:
			*c.db, s.keys, s.expires, s.bytes = c.vacated.db, c.vacated.keys, c.vacated.expires, c.vacated.bytes
			continue
		case c.existed:
			s.replace(c.db, c.shard, c.before)
		default:
			s.drop(c.db, c.shard, c.before.key())
		}
		s.setRemoved(c.db, c.shard, c.removed)
	}
	s.forgetChanges()
}

// forgetChanges empties the journal, so that it keeps no old values in memory.
func (s *Store) forgetChanges() {
	s.published = nil
	clear(s.journal)
	s.journal = s.journal[:0]
	if cap(s.journal) > maxRetainedChanges {
		s.journal = nil
	}
}
