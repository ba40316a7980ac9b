package search

import (
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// keyChange says that next has replaced old. The zero item stands for an absent key.
type keyChange struct {
	db        uint8
	old, next keyspace.Item
	sameValue bool // only the expiry differs, and the indexes may rely on that
}

// deletes reports whether the change removes a document, shortens it, or only gives it its first expiry.
func (c keyChange) deletes() bool {
	switch {
	case !isDocument(c.next):
		return true
	case !isDocument(c.old):
		return false
	case c.next.Length() == c.old.Length():
		return c.old.Expiry() == 0 && c.next.Expiry() != 0
	}
	return c.next.Length() < c.old.Length()
}

func (c keyChange) concerns(e *entry) bool {
	if e.holds(c.old) {
		return !c.sameValue
	}
	return e.holds(c.next)
}

func isDocument(it keyspace.Item) bool {
	return it.Kind() == keyspace.TypeHash || it.Kind() == keyspace.TypeJSON
}

// growth counts the bytes that the writes of a command have added to the indexes, less those that it has freed.
type growth struct {
	bytes int64
	kept  int64 // the part that counts as its working memory
}

// Grown reports whether the writes of the present command have made the indexes larger.
func (s *Set) Grown() bool { return s.growth.bytes > 0 }

// Watches reports whether the set follows the changes of keys, as it does while it has an index.
func (s *Set) Watches() bool { return s.space != nil }

// Changed implements [keyspace.Watcher].
func (s *Set) Changed(db *keyspace.Database, old, next keyspace.Item) {
	s.wrote = s.wrote || s.space.Budget.InCommand()
	if !isDocument(old) && !isDocument(next) {
		return
	}
	c, b := keyChange{db.Number, old, next, s.space.KeepsValue() && s.incremental()}, s.space.Budget
	switch {
	case !s.bounded():
		s.followUnbounded(c, b)
	case !b.InCommand():
		s.followDeletion(c, b)
	case b.Overdrawn(): // the trees may be half changed, and the undo follows
	case c.deletes():
		s.followDeletion(c, b)
	default:
		s.followWrite(c, b)
	}
}

// followWrite updates the indexes at the cost of a command. That also pays for its earlier deletions, or an
// endless loop of HSET and DEL would get twice its time.
func (s *Set) followWrite(c keyChange, b *work.Budget) {
	before, g := b.Spent(), &s.growth
	for i, e := range s.list {
		if e.db != c.db || !b.Spend(e.matchWork()) || !c.concerns(e) {
			continue
		}
		b.Spend(s.unpaid)
		s.unpaid = 0
		g.bytes += s.update(i, c, b)
		b.Keep(int(max(g.bytes, 0) - g.kept))
		g.kept = max(g.bytes, 0)
	}
	b.Wrote(before - b.Spent())
}

// followDeletion updates the indexes for a change that must not fail. Even that can make an index larger: the
// document may lose the field that has kept it out.
func (s *Set) followDeletion(c keyChange, outer *work.Budget) {
	limits := s.limiter.IndexLimits()
	for i, e := range s.list {
		if e.db != c.db {
			continue
		}
		s.unpaid += e.matchWork()
		outer.Pass(e.matchWork())
		if !c.concerns(e) {
			continue
		}
		b := pausingWith(outer, max(limits.Work-s.unpaid, 0))
		if e.oldest().index.DocumentMemory == 0 {
			b.LimitMemory(limits.Document)
		}
		grown := s.update(i, c, b)
		s.unpaid += b.Used()
		outer.Pass(b.Used() % pauseInterval)
		if b.Overdrawn() || grown > max(limits.Reserve, 0) {
			s.restart(i)
			continue
		}
		limits.Reserve -= grown
		s.growth.bytes += min(grown, 0)
	}
}

// matchWork is the price of a comparison of a key with the prefixes.
func (e *entry) matchWork() int { return work.Step * len(e.index.Def.Prefixes) }

// update applies a change to one index, and returns its growth in bytes.
func (s *Set) update(i int, c keyChange, b *work.Budget) (grown int64) {
	defer s.versions.close()
	db := &s.space.DBs[c.db]
	if !isDocument(c.next) { // the command has not opened it
		payFetch(db, c.old, b)
	}
	if err := c.load(s.list[i], db, b); err != nil {
		return 0
	}
	if e := s.list[i]; s.incremental() && e.holds(c.old) && e.holds(c.next) {
		return s.updateInPlace(i, c, b)
	}
	e := s.own(i)
	before := e.index.Bytes
	s.writer.Begin(&e.index, b)
	if e.holds(c.old) {
		s.writer.Remove(c.old.Key(), s.versions.old.openIndexed(e, c.old, b))
	}
	if e.holds(c.next) {
		s.writer.Add(c.next.Key(), c.next.Changed(), s.versions.next.openIndexed(e, c.next, b))
	}
	s.writer.End()
	return e.index.Bytes - before
}

// updateInPlace is update for a key that the index has before and after the change.
func (s *Set) updateInPlace(i int, c keyChange, b *work.Budget) (grown int64) {
	v := &s.versions
	v.old.openIndexed(s.list[i], c.old, b)
	v.next.openIndexed(s.list[i], c.next, b)
	onlyCounters := v.findCounters()
	if b.Overdrawn() || onlyCounters && len(v.counters) == 0 {
		return 0
	}
	e := s.own(i)
	before := e.index.Bytes
	s.writer.Begin(&e.index, b)
	done := false
	if onlyCounters {
		done = s.writer.SetCounters(c.next.Key(), v.counters)
	}
	if !done {
		s.writer.Update(c.next.Key(), c.next.Changed(), &v.old, &v.next)
	}
	s.writer.End()
	return e.index.Bytes - before
}

// maxUnpaid is the work after which expiry and eviction leave further keys to their next turn. The number belongs to the log format.
const maxUnpaid = 32 << 20

// OverBudget reports whether the removals since the last commit have made so much work that no other should follow. Without an index
// they never have.
func (s *Set) OverBudget() bool { return s.unpaid > maxUnpaid }

// Unpaid returns the work since the last commit that no budget has paid.
func (s *Set) Unpaid() int { return s.unpaid }

// pauseInterval is the work after which a budget of [pausingWith] reports its progress.
const pauseInterval = 64 << 10

// pausingWith returns a budget that pauses when another one does.
func pausingWith(outer *work.Budget, allowance int) *work.Budget {
	b, passed := new(work.Of(allowance)), 0
	b.PauseEvery(pauseInterval, func() bool {
		outer.Pass(max(b.Used()-passed, pauseInterval))
		passed = b.Used()
		return true
	})
	return b
}
