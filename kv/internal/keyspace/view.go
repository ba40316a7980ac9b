package keyspace

import "diskv/internal/piece"

// View holds the keys of a [Space] at one moment. Any goroutine may read it, because it has
// none of the space's scratch memory, and the space clones a shard before it changes it.
type View struct{ dbs [MaxDatabases]Database }

// View returns the present keys. It takes some microseconds for each used database,
// whatever its size.
func (s *Space) View() *View {
	s.Generation++
	v := &View{s.DBs}
	for i := range v.dbs {
		db := &v.dbs[i]
		db.probe = nil
		if db.content != NoContent {
			db.content = new(*db.content)
			db.Deadlines = db.Deadlines.Clone()
		}
		if db.Removed != NoRemovals {
			db.Removed = new(*db.Removed)
		}
	}
	return v
}

// Open returns the databases for one reader, with scratch memory of its own.
func (v *View) Open() *[MaxDatabases]Database {
	dbs, probe := v.dbs, new(piece.Probe)
	for i := range dbs {
		dbs[i].probe = probe
	}
	return &dbs
}

// Used returns the databases that have keys, removals or a swap. They do not support
// look-ups, which need [View.Open].
func (v *View) Used() (used []*Database) {
	for i := range v.dbs {
		if db := &v.dbs[i]; db.Keys > 0 || db.Swapped != 0 || db.Removed != NoRemovals && *db.Removed != *NoRemovals {
			used = append(used, db)
		}
	}
	return used
}
