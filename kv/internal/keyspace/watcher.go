package keyspace

import "slices"

// Watcher sees each change of a [Space] that has a record in the journal, at the moment of the change.
// So it can keep something in step with the keys, as the feed for replicas does, and no command needs to know.
// The bytes of entries stay valid while a space has a watcher. Otherwise they may end with the command that edits their key.
type Watcher interface {
	// Changed reports that next has replaced old. The zero item stands for an absent key.
	Changed(db *Database, old, next Item)
	// Vacated reports that a database has lost all keys together.
	Vacated()
	// RolledBack reports that all changes since the last commit are undone.
	RolledBack()
	// Compares reports whether Changed needs the entries of an old item of a type. No command may edit
	// them in place then.
	Compares(kind Type) bool
}

// Watch adds a watcher. Watchers hear of a change in the order of their arrival.
func (s *Space) Watch(w Watcher) { s.watchers = append(s.watchers, w) }

// Unwatch removes a watcher.
func (s *Space) Unwatch(w Watcher) {
	s.watchers = slices.DeleteFunc(s.watchers, func(other Watcher) bool { return other == w })
}

// Watchers returns the watchers. The caller must not change the slice.
func (s *Space) Watchers() []Watcher { return s.watchers }

// KeepsOldEntries reports whether the present command must leave the entries of replaced items of a type intact.
func (s *Space) KeepsOldEntries(kind Type) bool {
	for _, w := range s.watchers {
		if w.Compares(kind) {
			return true
		}
	}
	return false
}

// KeepsValue reports to a watcher whether the present change is one of [Space.SetExpiry].
func (s *Space) KeepsValue() bool { return s.keepsValue }
