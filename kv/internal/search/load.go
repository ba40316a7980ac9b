package search

import (
	"cmp"
	"iter"
	"slices"

	"diskv/internal/data/piece"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// CheckPostings does the part of [Set.Load] that needs no keys. It may run on another goroutine while they arrive, after the last record of an index.
func (s *Set) CheckPostings() {
	for _, e := range s.list {
		if e.loader != nil && !e.loader.Begun() {
			e.loader.Begin(unlimited(), e.order)
		}
	}
}

// Load completes the indexes that [Set.ReadRecord] has read, for the restored keys.
func (s *Set) Load(space *keyspace.Space) {
	s.CheckPostings()
	for _, e := range s.list {
		s.watch(space)
		db, loaded := &space.DBs[e.db], false
		if e.loader != nil {
			loaded = e.loadSaved(db)
		}
		if !loaded {
			e.rebuild(db)
		}
		e.order = nil
	}
	if s.Dropping() {
		s.watch(space)
	}
	s.stepping = s.hasSteps()
	s.graphsDue = true
}

// loadSaved takes the saved trees, unless they are unfit for the keys.
func (e *entry) loadSaved(db *keyspace.Database) bool {
	l, b := e.loader, unlimited()
	e.loader = nil
	vectors := slices.ContainsFunc(e.index.Def.Fields, func(f schema.Field) bool { return f.Type == schema.Vector })
	keys := func(yield func([]byte, uint64) bool) {
		e.walk(db, cursor{}, b, func(_ shard.ID, it keyspace.Item) bool { return !e.holds(it) || yield(it.Key(), it.Changed()) })
	}
	complete := false
	if !vectors {
		complete = l.HasExactly(keys)
	}
	if !complete {
		e.findEach(l, db, b, vectors)
	}
	ix, ok := l.End()
	if ok {
		e.index = ix
	}
	return ok
}

// findEach gives a loader the documents that its trees leave out, and the vectors of the others.
func (e *entry) findEach(l *index.Loader, db *keyspace.Database, b *work.Budget, vectors bool) {
	var doc document
	var byID []ranked
	e.walk(db, cursor{}, b, func(_ shard.ID, it keyspace.Item) bool {
		if !e.holds(it) {
			return true
		}
		if id := l.Find(it.Key(), it.Changed(), func() index.Document { return doc.openIndexed(e, loaded(db, it, b), b) }); id != 0 && vectors {
			byID = append(byID, ranked{id, it})
		}
		return true
	})
	for id, it := range byRank(byID) {
		l.AddVectors(id, doc.openIndexed(e, loaded(db, it, b), b))
	}
}

// rebuild derives all trees from the keys.
func (e *entry) rebuild(db *keyspace.Database) {
	var w index.Writer
	var doc document
	var later []ranked
	b, entered := unlimited(), e.entrySlots(db)
	w.BeginLoad(&e.index, b)
	e.walk(db, cursor{}, b, func(_ shard.ID, it keyspace.Item) bool {
		switch slot := entered(it); {
		case !e.holds(it):
		case slot < e.index.Born:
			w.Add(it.Key(), slot, doc.openIndexed(e, loaded(db, it, b), b))
		default:
			later = append(later, ranked{slot, it})
		}
		return true
	})
	for slot, it := range byRank(later) {
		w.Add(it.Key(), slot, doc.openIndexed(e, loaded(db, it, b), b))
	}
	w.End()
}

// entrySlots returns a function for the slot in which a key has entered the index. Any slot before Born stands for the first scan.
func (e *entry) entrySlots(db *keyspace.Database) func(keyspace.Item) uint64 {
	if e.order == nil {
		return keyspace.Item.Changed
	}
	slots := make(map[keyspace.Item]uint64, e.order.Len())
	for key, slot := range e.order.All {
		if it, found := db.Get(shard.Of(key), key); found {
			slots[it] = slot
		}
	}
	return func(it keyspace.Item) uint64 { return slots[it] }
}

type ranked struct {
	rank uint64
	item keyspace.Item
}

// byRank sorts items, and yields them while it prefetches the next ones.
func byRank(all []ranked) iter.Seq2[uint64, keyspace.Item] {
	slices.SortFunc(all, func(a, b ranked) int { return cmp.Compare(a.rank, b.rank) })
	return func(yield func(uint64, keyspace.Item) bool) {
		var group []keyspace.Item
		for some := range slices.Chunk(all, 32) {
			group = group[:0]
			for _, r := range some {
				group = append(group, r.item)
			}
			piece.Prefetch(group)
			for _, r := range some {
				if !yield(r.rank, r.item) {
					return
				}
			}
		}
	}
}
