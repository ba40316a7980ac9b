package kv

import "bytes"

// rename implements RENAME key newkey. The new key has the old time to live.
func rename(c *call) {
	if c.checking() {
		return
	}
	it, found := c.get(c.args[1])
	if !found {
		c.fail(errNoSuchKey)
		return
	}
	c.rename(it)
	c.ok()
}

// renameNX implements RENAMENX key newkey.
func renameNX(c *call) {
	if c.checking() {
		return
	}
	it, found := c.get(c.args[1])
	if !found {
		c.fail(errNoSuchKey)
		return
	}
	_, taken := c.get(c.args[2])
	if !taken {
		c.rename(it)
	}
	c.yes(!taken)
}

// rename moves an item to the key in the second argument.
func (c *call) rename(it item) {
	if to := c.args[2]; !bytes.Equal(to, it.key()) {
		defer c.limitGrowth(c.s.Memory())
		defer c.s.netLosses(len(c.s.journal))
		c.storeCopy(to, it)
		c.remove(it.key())
		c.notify(genericEvents, "rename_from", it.key())
		c.notify(genericEvents, "rename_to", to)
	}
}

// copyKey implements COPY source destination [DB n] [REPLACE]. The copy has the
// same time to live.
func copyKey(c *call) {
	db, replace := c.db, false
	for i := 3; i < len(c.args); i++ {
		switch {
		case is(c.args[i], "REPLACE"):
			replace = true
		case is(c.args[i], "DB") && i+1 < len(c.args):
			i++
			if db = c.database(i, "ERR Copying to another database is not allowed in cluster mode"); db == nil {
				return
			}
		default:
			c.fail(errSyntax)
			return
		}
	}
	from, to := c.args[1], c.args[2]
	if db == c.db && bytes.Equal(from, to) {
		c.fail(errSameKey)
		return
	}
	if c.checking() {
		return
	}
	copied := c.copyTo(from, db, to, replace)
	if copied {
		c.notifyIn(db, genericEvents, "copy_to", to)
	}
	c.yes(copied)
}

// copyTo copies a key of the selected database into db, and reports whether it did.
func (c *call) copyTo(from []byte, db *database, to []byte, replace bool) bool {
	it, found := c.get(from)
	defer c.use(c.db)
	c.use(db)
	if found && !replace {
		_, taken := c.get(to)
		found = !taken
	}
	// A shared value costs no work, but a restart gives each copy its own memory.
	if found && it.large() != nil && c.spec.Flags&DenyOOM != 0 && c.s.full(-it.size()) {
		c.budget.abandon(OutOfMemory)
	}
	if found {
		c.storeCopy(to, it)
	}
	return found
}
