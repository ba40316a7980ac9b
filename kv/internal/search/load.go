package search

import (
	"cmp"
	"iter"
	"slices"

	"diskv/internal/piece"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Load completes the indexes that [Set.ReadRecord] has read, for the restored keys.
func (s *Set) Load(space *keyspace.Space) {
	for _, e := range s.list {
		s.watch(space)
		if db := &space.DBs[e.db]; e.loader == nil || !e.loadSaved(db) {
			e.rebuild(db)
		}
	}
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
	if l.Begin(b); vectors || !l.HasExactly(keys) {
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
		if id := l.Find(it.Key(), it.Changed(), func() index.Document { return doc.open(e, it, b) }); id != 0 && vectors {
			byID = append(byID, ranked{id, it})
		}
		return true
	})
	for id, it := range byRank(byID) {
		l.AddVectors(id, doc.open(e, it, b))
	}
}

// rebuild derives all trees from the keys.
func (e *entry) rebuild(db *keyspace.Database) {
	var w index.Writer
	var doc document
	var later []ranked
	b := unlimited()
	w.BeginLoad(&e.index, b)
	e.walk(db, cursor{}, b, func(_ shard.ID, it keyspace.Item) bool {
		switch {
		case !e.holds(it):
		case it.Changed() < e.index.Born:
			w.Add(it.Key(), it.Changed(), doc.open(e, it, b))
		default:
			later = append(later, ranked{it.Changed(), it})
		}
		return true
	})
	for slot, it := range byRank(later) {
		w.Add(it.Key(), slot, doc.open(e, it, b))
	}
	w.End()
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
