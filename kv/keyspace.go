package kv

import (
	"bytes"

	"diskv/internal/resp"
	"diskv/shard"
)

// dbsize implements DBSIZE. Expired keys do not count, removed or not.
func dbsize(c *call) {
	if !c.checking() {
		c.out = resp.AppendInt(c.out, int64(c.count()))
	}
}

// maxUncounted limits the search for expired keys that do not count. The number
// belongs to the log format, because every replica must use the same.
const maxUncounted = 100_000

// count returns the number of keys in the database. Expired keys beyond
// maxUncounted count until they are removed.
func (c *call) count() int {
	expired := 0
	c.db.ascendExpired(c.now, func(d deadline) bool { return c.uncount(d, &expired) })
	return c.db.keys - expired
}

// uncount counts an expired key and reports whether to search for more.
func (c *call) uncount(d deadline, expired *int) bool {
	c.alive(d.at) // marks the answer as open if log time is before the expiry
	*expired++
	return !c.open && *expired < maxUncounted && c.spend(workVisit)
}

// flushAll implements FLUSHALL [ASYNC | SYNC].
func flushAll(c *call) { c.flush(true) }

// flushDatabase implements FLUSHDB [ASYNC | SYNC].
func flushDatabase(c *call) { c.flush(false) }

// flush empties the selected database, or all of them. Images keep the trees that they share.
func (c *call) flush(all bool) {
	if len(c.args) > 2 || len(c.args) == 2 && !is(c.args[1], "ASYNC") && !is(c.args[1], "SYNC") {
		c.fail(errSyntax)
		return
	}
	if c.checking() {
		return
	}
	// Only served shards are emptied. Frozen shards belong to their target
	// group, and arriving shards still belong to their source.
	c.spend(workVacate) // for the observer
	for i := range c.s.dbs {
		if db := &c.s.dbs[i]; (all || db == c.db) && db.keys > 0 && c.spend(workVacate) {
			old, bytes := c.s.vacate(db)
			c.s.lastChange().loss = loss{int64(old.keys), bytes}
			c.s.keys -= old.keys
			c.s.expires -= old.expires
			c.s.bytes -= bytes
		}
	}
	if len(c.s.journal) == 0 {
		c.s.changedAll() // as in Redis, even without keys
	}
	c.budget.forgetKeys()
	c.ok()
}

// keys implements KEYS pattern. It visits only keys that begin like the
// pattern, up to its first wildcard.
func keys(c *call) {
	if c.checking() {
		return
	}
	pattern := c.args[1]
	prefix := literal(pattern)
	first, last := shard.ID(0), shard.ID(shard.Count-1)
	if len(shard.Tag(prefix)) < len(prefix) || len(prefix) == len(pattern) {
		first = shard.Of(prefix) // the shard of all keys with this prefix
		last = first
	}
	c.spend(workShard * int(last-first))
	var found []byte // encoded
	n := 0
	g := glob{pattern: pattern, budget: c.budget}
	c.db.shards.ascendPrefix(first, last, prefix, func(it item) bool {
		if !c.spend(workVisit) {
			return false
		}
		if g.match(it.key()) && c.alive(it.expiry()) && c.spend(2*workReply*len(it.key())) {
			found = resp.AppendBulk(found, it.key())
			n++
		}
		return !c.open
	})
	c.out = append(resp.AppendArray(c.out, n), found...)
}

// literal returns the beginning that all matches of a pattern share.
func literal(pattern []byte) []byte {
	if i := bytes.IndexAny(pattern, `*?[\`); i >= 0 {
		return pattern[:i]
	}
	return pattern
}
