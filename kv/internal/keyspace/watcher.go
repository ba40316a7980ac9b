package keyspace

// Watcher sees each change of a [Space] that has a record in the journal, at the moment of the change.
type Watcher interface {
	// Changed reports that next has replaced old. The zero item stands for an absent key.
	Changed(db *Database, old, next Item)
	// Vacated reports that a database has lost all keys together.
	Vacated()
	// RolledBack reports that all changes since the last commit are undone.
	RolledBack()
	// Compares reports whether Changed needs the entries of the old item. No command may edit
	// them in place then.
	Compares() bool
}

// KeepsOldEntries reports whether the present command must leave the entries of replaced items intact.
func (s *Space) KeepsOldEntries() bool { return s.Watcher != nil && s.Watcher.Compares() }
