package search

import (
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// RediSearch 1 kept the documents itself. Its commands for them remain in Redis and in the clients, and work on the keys.

// named returns the index of a call, or nil if the call has ended.
func named(c *command.Call) *entry {
	if !begin(c) {
		return nil
	}
	all := c.Env.(Reader).Indexes()
	at := all.find(c.DB.Number, string(c.Args[1]))
	if at < 0 {
		c.Fail(errUnknownIndex)
		return nil
	}
	return all[at]
}

// deleteKey implements FT.DEL index key [DD].
func deleteKey(c *command.Call) {
	switch {
	case len(c.Args) > 4 || len(c.Args) == 4 && !command.Is(c.Args[3], "DD"):
		c.Fail("ERR Unknown argument: the only option is DD")
	case named(c) != nil:
		c.Yes(c.Del(c.Args[2]))
	}
}

// getKeys implements FT.GET index key and FT.MGET index key ... A key that is no hash of the index gives null.
func getKeys(c *command.Call) {
	e := named(c)
	if e == nil {
		return
	}
	r := newReading(c, e)
	if r == nil {
		return
	}
	if c.Spec.Arity < 0 {
		c.Array(len(c.Args) - 2)
	}
	for _, key := range c.Args[2:] {
		it, found := c.Get(key)
		if !c.Going() {
			return
		}
		if !found || it.Kind() != keyspace.TypeHash || !r.index.Has(key) {
			c.Null()
			continue
		}
		doc, n := r.doc.open(r.entry, it, c.Budget), 0
		for range doc.all(1) {
			n++
		}
		c.Array(2 * n)
		for field, value := range doc.all(1) {
			c.Bytes(field)
			c.Bytes(value)
		}
		c.Unload(it)
	}
}
