package generic

import (
	"bytes"
	"math/bits"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// dbsize implements DBSIZE. Expired keys do not count, removed or not.
func dbsize(c *command.Call) {
	c.Out = resp.AppendInt(c.Out, int64(countKeys(c)))
}

// served implements DISKV.SERVED. In a transaction it names the shards that a command on all keys covers.
func served(c *command.Call) {
	if c.Spend(work.Shard * shard.Count) {
		c.Out = resp.AppendBulk(c.Out, c.Env.Served())
	}
}

// maxUncounted limits the search for expired keys that do not count. The number
// belongs to the log format, because every replica must use the same.
const maxUncounted = 100_000

// countKeys returns the number of keys in the database. Expired keys beyond
// maxUncounted count until they are removed.
func countKeys(c *command.Call) int {
	expired := 0
	c.DB.AscendExpired(c.Now, func(d keyspace.Deadline) bool { return uncount(c, d, &expired) })
	c.DB.AscendLapsing(c.Now, uncountEmptied(c, &expired))
	return c.DB.Keys - expired
}

// uncount counts an expired key and reports whether to search for more.
func uncount(c *command.Call, d keyspace.Deadline, expired *int) bool {
	c.Alive(d.At) // marks the answer as open if log time is before the expiry
	*expired++
	return !c.MustRetry && *expired < maxUncounted && c.Spend(work.Visit)
}

// uncountEmptied returns a visitor that counts the hashes whose fields have all expired. It has its
// own limit of maxUncounted visits.
func uncountEmptied(c *command.Call, expired *int) func(keyspace.Item) bool {
	visited := 0
	return func(it keyspace.Item) bool {
		if c.Alive(it.Expiry()) && !c.Exists(it) {
			*expired++
		}
		visited++
		return !c.MustRetry && visited < maxUncounted && c.Spend(work.Visit+work.Seek)
	}
}

// flush implements FLUSHDB and FLUSHALL [ASYNC | SYNC]. Images keep the trees that they share.
func flush(c *command.Call) {
	if len(c.Args) > 2 || len(c.Args) == 2 && !command.Is(c.Args[1], "ASYNC") && !command.Is(c.Args[1], "SYNC") {
		c.Fail(command.ErrSyntax)
		return
	}
	if c.Checking() {
		return
	}
	// Only served shards are emptied. Frozen shards belong to their target
	// group, and arriving shards still belong to their source.
	all := c.Spec.Name == "flushall"
	again := c.Has(release.CheapLoops) && c.Budget.Flushes > 0
	c.Budget.Flushes++
	if !again {
		c.Spend(c.Prices().Vacate) // for the observer
	}
	for i := range c.DBs {
		for f := range c.Followers {
			if all || &c.DBs[i] == c.DB {
				f.Flushing(uint8(i))
			}
		}
		switch db := &c.DBs[i]; {
		case !all && db != c.DB || db.Keys == 0:
		case again && c.Budget.Vacated&(1<<i) != 0:
			removeEach(c, db)
		case c.Spend(vacateWork(c, db)):
			c.Budget.Vacated |= 1 << i
			c.Space.Flush(db)
		}
	}
	if c.Space.Journal.Len() == 0 && !again {
		c.Env.ChangedAll() // as in Redis, even without keys
	}
	c.Budget.ForgetKeys()
	c.OK()
}

// vacateWork returns the work to take all keys out of a database at once.
func vacateWork(c *command.Call, db *keyspace.Database) int {
	if !c.Has(release.CheapLoops) {
		return c.Prices().Vacate
	}
	return c.Prices().Vacate + work.Skip*min(db.Keys, shard.Count)
}

// removeEach empties a database that the command has flushed before. Its keys are new, and their removal
// is cheaper than another array of shards. The observer hears of the first flush.
func removeEach(c *command.Call, db *keyspace.Database) {
	c.Spend(keyspace.Rows)
	for id, d := range db.Occupied(0, shard.Count-1) {
		for ; d.Items.Len() > 0; d = db.Shards[id] {
			it, _ := d.Items.Max()
			if !c.Spend(c.Budget.Find(it.Key())) {
				return
			}
			c.Space.Remove(db, id, it.Key())
		}
	}
}

// keys implements KEYS pattern. It visits only keys that begin like the
// pattern, up to its first wildcard.
func keys(c *command.Call) {
	pattern := c.Args[1]
	prefix := literal(pattern)
	first, last := shard.ID(0), shard.ID(shard.Count-1)
	if len(shard.Tag(prefix)) < len(prefix) || len(prefix) == len(pattern) {
		first = shard.Of(prefix) // the shard of all keys with this prefix
		last = first
	}
	c.Spend(walkWork(c, work.Shard, int(last-first)))
	if c.Has(release.PaidSearches) {
		c.Spend(work.Hash * len(prefix))
	}
	visitWork := work.Visit
	if c.Has(release.CheapLoops) {
		visitWork = work.Visit / 2
	}
	g := work.Glob{Pattern: pattern, Budget: c.Budget}
	c.Counted(resp.AppendArray, func() (n int) {
		visit := func(it keyspace.Item) bool {
			if !c.Spend(visitWork) {
				return false
			}
			if key := it.Key(); g.Match(key) && c.Exists(it) && c.Spend(work.Reply*len(key)) && c.Room(len(key)) {
				c.Out = resp.AppendBulk(c.Out, key)
				n++
			}
			return !c.MustRetry
		}
		start := keyspace.At(prefix)
		for _, d := range c.DB.Occupied(first, last) {
			if !c.Spend(prefixWork(c, d.Items.Len(), prefix)) || !d.AscendPrefix(start, visit) {
				break
			}
		}
		return n
	})
}

// prefixWork returns the work to find the first key with a prefix among the n keys of a shard.
func prefixWork(c *command.Call, n int, prefix []byte) int {
	switch {
	case c.Has(release.PaidSearches) && len(prefix) > 0: // otherwise the visits pay for the cache misses
		return work.Search(n, c.DB.Keys, len(prefix))
	case c.Has(release.CheapLoops):
		return work.Shard / 2 * bits.Len(uint(n))
	}
	return 0
}

// walkWork returns the work to pass some shards, without that for their keys. each is the price of a shard before
// databases could skip their empty rows.
func walkWork(c *command.Call, each, shards int) int {
	if !c.Has(release.CheapLoops) {
		return each * shards
	}
	return shards/keyspace.RowShards + min(shards, c.DB.Keys*keyspace.RowShards)
}

// literal returns the beginning that all matches of a pattern share.
func literal(pattern []byte) []byte {
	if i := bytes.IndexAny(pattern, `*?[\`); i >= 0 {
		return pattern[:i]
	}
	return pattern
}

// randomTries is the number of draws before RANDOMKEY takes the first key that has not expired.
const randomTries = 16

// randomKey implements RANDOMKEY.
func randomKey(c *command.Call) {
	if it, ok := randomItem(c); ok {
		c.Out = resp.AppendBulk(c.Out, it.Key())
		return
	}
	countKeys(c) // marks the answer as open if a key expires between log time and now
	c.Out = resp.AppendNull(c.Out)
}

// randomItem returns one of the keys, if there are any. It skips keys that may have
// expired, because RANDOMKEY may leave out any key.
func randomItem(c *command.Call) (found keyspace.Item, ok bool) {
	chance := c.Chance()
	for range randomTries {
		if c.DB.Keys == 0 || !c.Spend(c.Prices().Draw) {
			return keyspace.Item{}, false
		}
		it, effort := c.DB.Random(chance)
		c.Spend(drawWork(c, effort))
		if c.Listed(it) {
			return it, true
		}
	}
	c.DB.Ascend(0, nil, func(_ shard.ID, it keyspace.Item) bool {
		found, ok = it, c.Listed(it)
		return !ok && c.Spend(work.Visit)
	})
	return found, ok
}

// drawWork returns the work to draw a key within its shard.
func drawWork(c *command.Call, e keyspace.Effort) int {
	switch {
	case c.Has(release.PaidSearches) && e.Searches > 0:
		return e.Searches*work.DrawSearch + e.PrefixBytes*work.DrawByte
	case c.Has(release.CheapLoops):
		return e.Passed * work.Sibling
	}
	return 0
}
