package search

import (
	"slices"

	"diskv/internal/data/jsondoc"
	"diskv/internal/data/seq"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// With values-on-disk the trees stay in memory, but a document may be cold.

// fetched is [loaded] for a document that no command has paid for.
func fetched(db *keyspace.Database, it keyspace.Item, b *work.Budget) keyspace.Item {
	payFetch(db, it, b)
	return loaded(db, it, b)
}

// payFetch spends the work to read a document that may be on disk.
func payFetch(db *keyspace.Database, it keyspace.Item, b *work.Budget) {
	if db.Loader != nil && db.Loader.Charges() && it.MaySpill() {
		b.Spend(work.Fetch + it.ValueLen())
	}
}

// loaded returns a document with its value. A failure ends the budget, so nobody sees the outcome of the work. That
// work stops at its next step, and until then reads an empty document.
func loaded(db *keyspace.Database, it keyspace.Item, b *work.Budget) keyspace.Item {
	whole, err := db.Load(it, b)
	if err == nil {
		return whole
	}
	var entries seq.Seq
	if it.Kind() == keyspace.TypeJSON {
		entries = jsondoc.Build(jsondoc.Empty(jsondoc.Object))
	}
	return keyspace.NewCollection(it.Kind(), it.Key(), entries, it.Expiry()).ChangedAt(it.Changed())
}

// load gives the items of a change that an index holds their values.
func (c *keyChange) load(e *entry, db *keyspace.Database, b *work.Budget) (err error) {
	if c.old.Cold() && e.holds(c.old) {
		c.old, err = db.Load(c.old, b)
	}
	if err == nil && c.next.Cold() && e.holds(c.next) {
		c.next, err = db.Load(c.next, b)
	}
	return err
}

// Hold reports whether some index has a key, and so needs its value when it changes.
func (l Snapshot) Hold(db uint8, it keyspace.Item) bool {
	return slices.ContainsFunc(l, func(e *entry) bool { return e.db == db && e.holds(it) })
}
