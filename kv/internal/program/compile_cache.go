package program

import (
	"math/rand/v2"

	"diskv/internal/redis/script"
)

// compileCache maps the stored form of a script to its compiled form. The zero value is empty.
//
// It drops the longer unused of two random entries. With a strict order, a program that calls its scripts in turn would
// miss each of them as soon as one did not fit.
type compileCache struct {
	byStored map[*script.Script]*cacheEntry
	entries  []*cacheEntry // in no order
	bytes    int64
	uses     uint64
	chance   rand.PCG
}

type cacheEntry struct {
	stored, compiled *script.Script
	lastUse          uint64
}

// cachedBytes returns the memory of an entry.
func cachedBytes(s *script.Script) int64 { return int64(scriptOverhead + len(s.Source) + s.Memory) }

// get notes the use of a script, and returns its compiled form or nil.
func (c *compileCache) get(stored *script.Script) *script.Script {
	e := c.byStored[stored]
	if e == nil {
		return nil
	}
	c.uses++
	e.lastUse = c.uses
	return e.compiled
}

// add adds a script that get has not found.
func (c *compileCache) add(stored, compiled *script.Script) {
	if c.byStored == nil {
		c.byStored = map[*script.Script]*cacheEntry{}
	}
	c.uses++
	e := &cacheEntry{stored: stored, compiled: compiled, lastUse: c.uses}
	c.byStored[stored] = e
	c.entries = append(c.entries, e)
	c.bytes += cachedBytes(stored)
}

func (c *compileCache) remove(i int) {
	e, last := c.entries[i], len(c.entries)-1
	delete(c.byStored, e.stored)
	c.bytes -= cachedBytes(e.stored)
	c.entries[i] = c.entries[last]
	c.entries[last] = nil
	c.entries = c.entries[:last]
}

// pick returns a random number below n.
func (c *compileCache) pick(n int) int { return int(c.chance.Uint64() % uint64(n)) }

// shrink drops entries until the rest fits into a limit. The one that was used last always stays.
func (c *compileCache) shrink(limit int64) {
	for c.bytes > limit && len(c.entries) > 1 {
		n := len(c.entries)
		victim := c.pick(n)
		other := (victim + 1 + c.pick(n-1)) % n
		if c.entries[other].lastUse < c.entries[victim].lastUse {
			victim = other
		}
		c.remove(victim)
	}
}

// sweptEntries is the number of entries at which one sweep looks. With a sweep for each addition, a third of the entries may be useless.
const sweptEntries = 3

// sweep looks at a few random entries, and drops those that no call can name any more.
func (c *compileCache) sweep(owner Owner) {
	for range min(sweptEntries, len(c.entries)) {
		i := c.pick(len(c.entries))
		if !owner.Has(c.entries[i].stored) {
			c.remove(i)
		}
	}
}
