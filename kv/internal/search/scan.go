package search

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// The scan of a new index passes the key space in steps. Its cursor is replicated state, because the prices of writes and the memory
// account depend on the keys that the index has so far. Keys that change after the slot of the definition enter at once, and the scan
// leaves them out. A read waits for the end of the scan. A logged command cannot wait, and finishes it in a copy of its own.
//
// A step ends before a document for which no memory is free. The log has the limit, so all members pause at the same key. Each
// later step tries again, and until one succeeds, searches fail instead of waiting.

// The work of the step within FT.CREATE, and of the step at the start of each slot. The numbers belong to the log format.
const (
	firstStep = 32 << 20
	slotStep  = 16 << 20
)

// cursor is the first place that the scan has not passed.
type cursor struct {
	done   bool
	paused bool // the last step has ended at the memory limit
	shard  shard.ID
	key    []byte
}

func (c *cursor) passed(key []byte) bool {
	return c.done || cmp.Or(cmp.Compare(shard.Of(key), c.shard), bytes.Compare(key, c.key)) < 0
}

func (c *cursor) progress() float64 {
	if c.done {
		return 1
	}
	return float64(c.shard) / shard.Count
}

// wants reports whether a key belongs into the finished index. The item may be zero.
func (e *entry) wants(it keyspace.Item) bool {
	def, kind := e.index.Def, keyspace.TypeHash
	if def.JSON {
		kind = keyspace.TypeJSON
	}
	return it.Kind() == kind && def.Covers(it.Key()) && (it.Changed() >= e.defined || !def.Has("SKIPINITIALSCAN"))
}

// holds reports whether the index has seen a key.
func (e *entry) holds(it keyspace.Item) bool {
	return e.wants(it) && (it.Changed() > e.index.Born || e.scan.passed(it.Key()))
}

// walk calls visit with the keys from a cursor on that may have one of the prefixes, until visit returns false.
func (e *entry) walk(db *keyspace.Database, from cursor, b *work.Budget, visit func(id shard.ID, it keyspace.Item) bool) {
	common := []byte(e.index.Def.Prefixes[0])
	for _, p := range e.index.Def.Prefixes {
		n := 0
		for n < min(len(p), len(common)) && p[n] == common[n] {
			n++
		}
		common = common[:n]
	}
	more, first := true, keyspace.At(common)
	for id, d := range db.Occupied(from.shard, shard.Count-1) {
		start := first
		if id == from.shard && bytes.Compare(from.key, common) > 0 {
			start = keyspace.At(from.key)
		}
		b.Spend(work.Visit)
		d.Items.AscendGreaterOrEqual(start, func(it keyspace.Item) bool {
			if !bytes.HasPrefix(it.Key(), common) {
				return false
			}
			more = b.Spend(work.Visit+e.matchWork()) && visit(id, it)
			return more
		})
		if !more {
			return
		}
	}
}

// advance continues the scan for about an amount of work, or until the index has grown by about some free bytes.
// It returns true if it has stopped for lack of memory.
func (e *entry) advance(w *index.Writer, db *keyspace.Database, b *work.Budget, allowance int, free int64) (full bool) {
	var doc document
	start, from, size := b.Spent(), e.scan, e.index.Bytes
	e.scan = cursor{done: true}
	w.Begin(&e.index, b)
	e.walk(db, from, b, func(id shard.ID, it keyspace.Item) bool {
		missing := it.Changed() <= e.index.Born && e.wants(it)
		full = missing && e.index.Bytes-size >= free
		if full || b.Spent()-start > allowance && (id != from.shard || !bytes.Equal(it.Key(), from.key)) {
			e.scan = cursor{shard: id, key: bytes.Clone(it.Key())}
			return false
		}
		if missing {
			w.Add(it.Key(), it.Changed(), doc.open(e, it, b))
		}
		return true
	})
	w.End()
	return full
}

// Scanning reports whether some index has not read all present keys yet.
func (s *Set) Scanning() bool { return slices.ContainsFunc(s.list, scanning) }

func scanning(e *entry) bool { return !e.scan.done }

// Stuck reports whether each unfinished scan has paused, and still lacks memory.
func (s *Set) Stuck() bool {
	running := slices.ContainsFunc(s.list, func(e *entry) bool { return scanning(e) && !e.scan.paused })
	return !running && s.scanLimits().Free <= 0
}

func (s *Set) scanLimits() Limits {
	if !s.bounded() {
		return Limits{Free: math.MaxInt64}
	}
	return s.limiter.IndexLimits()
}

// Step continues a scan at the start of a slot, and reports whether there was one. [Set.Commit] must follow then.
func (s *Set) Step() bool {
	first := slices.IndexFunc(s.list, scanning)
	if first < 0 {
		return false
	}
	if s.bounded() {
		s.capScans()
	}
	b := unlimited()
	s.step(first, b, slotStep)
	s.unpaid += b.Spent()
	paused := s.list[first].scan.paused
	for i, e := range s.list {
		if scanning(e) && e.scan.paused != paused { // it waits behind the first one
			s.own(i).scan.paused = paused
		}
	}
	return true
}

// capScans restarts each scan that has no cap on its documents, because a cap must hold for all documents of an index.
func (s *Set) capScans() {
	for i, e := range s.list {
		if scanning(e) && e.index.DocumentMemory == 0 {
			s.restart(i)
			s.own(i).index.DocumentMemory = s.scanLimits().Document
		}
	}
}

func (s *Set) step(i int, b *work.Budget, allowance int) {
	e, before, limits := s.own(i), b.Spent(), s.scanLimits()
	full := e.advance(&s.writer, &s.space.DBs[e.db], b, allowance, limits.Free)
	e.scan.paused = full && !limits.Evicting
	b.Wrote(before - b.Spent())
	s.space.AddEffect(keyspace.Checksum([]byte(e.name), e.scan.key) ^ uint64(e.index.Bytes)<<16 ^ uint64(e.scan.shard))
}
