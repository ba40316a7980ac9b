package search

import (
	"bytes"
	"math"
	"slices"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/indexdef"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/query"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// One command cannot delete the keys of a large index, because its undo would need memory for each. So FT.DROPINDEX DD removes only the
// index, and leaves a drop in the state: an entry without trees, whose scan deletes some keys at the start of each batch.
//
// The command is the last one of its slot, which the drop keeps as Born. So the keys that have changed in a later slot are exactly
// those that were written after it, and they stay. The logged reply names that slot, and the client's member holds it back until the
// drop has ended ([indexdef.AppendDropping]).

// maxDroppedAtOnce is the number of keys that need no steps. It belongs to the log format.
const maxDroppedAtOnce = 64

const errMayNotDelete = "NOPERM the index has keys that this user may not delete: drop it without its keys"

// dropIndex implements FT.DROPINDEX index [DD].
func dropIndex(c *command.Call) {
	if with, ok := onlyOption(c, "DD"); ok {
		drop(c, with)
	}
}

// dropWithKeys implements FT.DROP index [KEEPDOCS].
func dropWithKeys(c *command.Call) {
	if keep, ok := onlyOption(c, "KEEPDOCS"); ok {
		drop(c, !keep)
	}
}

// onlyOption reads the third argument. Some releases of redis-py send an empty one in place of none.
func onlyOption(c *command.Call, option string) (given, ok bool) {
	given = len(c.Args) > 2 && command.Is(c.Args[2], option)
	if len(c.Args) > 3 || len(c.Args) == 3 && !given && len(c.Args[2]) > 0 {
		c.Fail("ERR Unknown argument: the only option is " + option)
		return false, false
	}
	return given, true
}

func drop(c *command.Call, withKeys bool) {
	if !begin(c) {
		return
	}
	all := c.Env.(Reader).Indexes()
	at := all.find(c.DB.Number, string(c.Args[1]))
	if at < 0 {
		already(c, errUnknownIndex)
		return
	}
	if withKeys && needsSteps(c, all[at]) {
		beginDrop(c, all[at], at)
		return
	}
	var keys []index.Match
	if withKeys && scanning(all[at]) && c.Has(release.BoundedIndexes) {
		keys = keysWithoutTrees(c, all[at])
	} else if withKeys {
		r := newReading(c, all[at])
		if r == nil {
			return
		}
		r.source.Allowed = nil
		found, _ := r.index.Search(index.Request{Query: &query.Query{Filter: query.New(query.All)}, Limit: math.MaxInt}, r.source, c.Budget)
		keys = found.Matches
	}
	if may := c.Permits(acl.Write); may != nil && slices.ContainsFunc(keys, func(m index.Match) bool { return !may(m.Key) }) {
		c.Fail(errMayNotDelete)
		return
	}
	changeSet(c).remove(at)
	crossed := c.Crossed
	c.Crossed = true
	for i := 0; i < len(keys) && c.Going(); i++ {
		c.Del(keys[i].Key)
	}
	c.Crossed = crossed
	c.OK()
}

func (s *Set) remove(at int) {
	s.record(s.list[at], indexdef.Drop, s.list[at].name)
	s.list = slices.Delete(s.list, at, at+1)
}

// keysWithoutTrees returns the keys that an index would have after its scan, for which the memory may be missing.
func keysWithoutTrees(c *command.Call, e *entry) (keys []index.Match) {
	const matchMemory = 128
	var w index.Writer
	doc := document{alive: c.Alive}
	w.Begin(new(e.index), c.Budget)
	defer w.End()
	e.walk(c.DB, cursor{}, c.Budget, func(_ shard.ID, it keyspace.Item) bool {
		if e.wants(it) && c.Exists(it) && w.Accepts(doc.open(e, fetched(c.DB, it, c.Budget), c.Budget)) && c.Budget.Hold(matchMemory) {
			keys = append(keys, index.Match{Key: it.Key()})
		}
		return true
	})
	return keys
}

// needsSteps reports whether the keys of an index go after the call. The next command of a script, a transaction or a source
// must find them gone.
func needsSteps(c *command.Call, e *entry) bool {
	owner := c.Env.(Owner)
	if !c.Has(release.IncrementalIndexes) || c.InScript || c.FromSource || owner.InTransaction() {
		return false
	}
	if scanning(e) {
		return c.DB.Keys > maxDroppedAtOnce
	}
	return e.index.Docs() > maxDroppedAtOnce
}

func beginDrop(c *command.Call, e *entry, at int) {
	s := c.Env.(Owner).IndexSet()
	d := e.withoutTrees()
	d.index.Born = c.Space.Slot
	switch {
	case len(s.drops) == maxIndexes:
		c.Fail("TRYAGAIN the keys of 1024 dropped indexes are still being deleted")
	case !s.mayDelete(c, d):
		c.Fail(errMayNotDelete)
	default:
		changeSet(c).remove(at)
		s.drops = append(slices.Clip(s.drops), d)
		s.wrote = true
		c.Out = indexdef.AppendDropping(c.Out, d.index.Born)
	}
}

// mayDelete reports whether the user of a call may delete all keys of a drop.
func (s *Set) mayDelete(c *command.Call, d *entry) bool {
	may, allowed := c.Permits(acl.Write), true
	if may == nil {
		return true
	}
	d.walk(c.DB, cursor{}, c.Budget, func(_ shard.ID, it keyspace.Item) bool {
		allowed = !d.wants(it) || may(it.Key()) || !c.Exists(it) || !s.deletes(d, it, c.Budget)
		return allowed
	})
	return allowed
}

// deletes reports whether a key has been a document of a dropped index, and has not changed since.
func (s *Set) deletes(d *entry, it keyspace.Item, b *work.Budget) bool {
	if !d.wantsUnchanged(it) {
		return false
	}
	it = fetched(&s.space.DBs[d.db], it, b)
	s.writer.Begin(&d.index, b)
	defer s.writer.End()
	defer s.versions.close()
	return s.writer.Accepts(s.versions.old.open(d, it, b))
}

// AwaitsDeletion reports whether a drop will delete a key, unless that changes before. It counts its work as unpaid.
func (s *Set) AwaitsDeletion(db uint8, it keyspace.Item) bool {
	if len(s.drops) == 0 {
		return false
	}
	b := unlimited()
	awaits := slices.ContainsFunc(s.drops, func(d *entry) bool { return d.db == db && b.Spend(d.matchWork()) && s.deletes(d, it, b) })
	s.unpaid += b.Spent()
	return awaits
}

// Dropping reports whether some drop is unfinished.
func (s *Set) Dropping() bool { return len(s.drops) > 0 }

// DroppingSince reports whether the drop that has begun in a slot is unfinished.
func (s *Set) DroppingSince(slot uint64) bool {
	return slices.ContainsFunc(s.drops, func(d *entry) bool { return d.index.Born == slot })
}

// StepDrop continues the oldest drop for about an amount of work. remove must delete a key, and [Set.Commit] must follow.
func (s *Set) StepDrop(allowance int, remove func(db *keyspace.Database, id shard.ID, key []byte)) {
	d, b := new(*s.drops[0]), unlimited()
	db, from := &s.space.DBs[d.db], d.scan
	var victims []cursor
	d.scan = cursor{done: true}
	d.walk(db, from, b, func(id shard.ID, it keyspace.Item) bool {
		if b.Spent() > allowance && !from.isAt(id, it) {
			d.scan = cursor{shard: id, key: it.Key()}
			return false
		}
		if s.deletes(d, it, b) {
			b.Spend(work.Key + len(it.Key()))
			victims = append(victims, cursor{shard: id, key: it.Key()})
		}
		return true
	})
	for i, v := range victims {
		if i > 0 && s.unpaid > allowance { // other indexes have the keys too
			d.scan = v
			break
		}
		remove(db, v.shard, v.key)
	}
	d.scan.key = bytes.Clone(d.scan.key)
	s.unpaid += b.Spent()
	s.change()
	s.drops = slices.Clone(s.drops[1:])
	if !d.scan.done {
		s.drops = slices.Insert(s.drops, 0, d)
	}
}
