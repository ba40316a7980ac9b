package generic

import (
	"bytes"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// rename implements RENAME and RENAMENX key newkey. The new key has the old time to live.
func rename(c *command.Call) {
	it, found := c.Get(c.Args[1])
	if !found {
		c.Fail(command.ErrNoSuchKey)
		return
	}
	if c.Spec.Name == "rename" {
		renameItem(c, it)
		c.OK()
		return
	}
	_, taken := c.Peek(c.Args[2])
	if !taken {
		renameItem(c, it)
	}
	c.Yes(!taken)
}

// renameItem moves an item to the key in the second argument.
func renameItem(c *command.Call, it keyspace.Item) {
	if to := c.Args[2]; !bytes.Equal(to, it.Key()) {
		defer c.LimitGrowth(c.Env.Memory())
		defer c.Space.NetLosses(c.Space.Journal.Len())
		c.Space.Journal.Renamed += it.Size()
		c.StoreCopy(to, it)
		c.Note(it.Key(), keyspace.Discarded)
		c.Remove(it.Key())
		c.Notify(command.GenericEvents, "rename_from", it.Key())
		c.Notify(command.GenericEvents, "rename_to", to)
	}
}

// copyKey implements COPY source destination [DB n] [REPLACE]. The copy has the
// same time to live.
func copyKey(c *command.Call) {
	db, replace := c.DB, false
	p := value.OptionsFrom(c, 3)
	for p.More() {
		switch {
		case p.Flag("REPLACE"):
			replace = true
		case p.Takes("DB", 1):
			db = parseDatabaseAt(c, p.Skip(1), "ERR Copying to another database is not allowed in cluster mode")
			p.Check(db != nil)
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	if !p.OK() {
		return
	}
	from, to := c.Args[1], c.Args[2]
	if db == c.DB && bytes.Equal(from, to) {
		c.Fail(command.ErrSameKey)
		return
	}
	if c.Checking() {
		return
	}
	copied := copyTo(c, from, db, to, replace)
	if copied {
		c.NotifyIn(db, command.GenericEvents, "copy_to", to)
	}
	c.Yes(copied)
}

// copyTo copies a key of the selected database into db, and reports whether it did.
func copyTo(c *command.Call, from []byte, db *keyspace.Database, to []byte, replace bool) bool {
	it, found := c.Get(from)
	defer c.Use(c.DB)
	c.Use(db)
	if found && !replace {
		_, taken := c.Peek(to)
		found = !taken
	}
	switch {
	case !found || c.Spec.Flags&command.DenyOOM == 0: // MOVE keeps only one of the two
	case it.IsSealed(): // the census of a file would count each block twice
		c.RefuseSealed()
	case it.IsLarge() && c.Env.Full(-it.Size()): // a shared value costs no work, but a restart gives each copy its own memory
		c.Budget.Abandon(command.OutOfMemory)
	}
	if found {
		c.StoreCopy(to, it)
	}
	return found
}
