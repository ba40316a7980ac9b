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

// The work of the step within FT.CREATE, and of each later one at level 0.3. The numbers belong to the log format.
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
	return c.done || c.compare(cursor{shard: shard.Of(key), key: key}) > 0
}

// compare orders two cursors that are not done.
func (c *cursor) compare(other cursor) int {
	return cmp.Or(cmp.Compare(c.shard, other.shard), bytes.Compare(c.key, other.key))
}

func (c *cursor) isAt(id shard.ID, it keyspace.Item) bool {
	return id == c.shard && bytes.Equal(it.Key(), c.key)
}

// position returns the cursor of the scan that runs, or else one that is done.
func (e *entry) position() cursor {
	if len(e.stages) > 0 {
		return e.stages[0].from
	}
	return e.scan
}

func (e *entry) progress() float64 {
	c := e.position()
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

// wantsUnchanged reports whether a wanted key has not changed since the scan or the drop began.
func (e *entry) wantsUnchanged(it keyspace.Item) bool {
	return it.Changed() <= e.index.Born && e.wants(it)
}

// holds reports whether the index has seen a key.
func (e *entry) holds(it keyspace.Item) bool {
	if len(e.stages) > 0 {
		return e.wants(it) && e.readerOf(it.Key()).wants(it)
	}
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

// scanStep describes one step of a scan, which may exceed both bounds by one document.
type scanStep struct {
	work int
	free int64  // bytes by which the index may grow
	slot uint64 // 0 in the private copy of a call
}

// advance continues the scan. It returns true if it has stopped for lack of memory.
func (e *entry) advance(w *index.Writer, db *keyspace.Database, b *work.Budget, step scanStep) (full bool) {
	if len(e.stages) > 0 {
		return e.extend(w, db, b, step)
	}
	var doc document
	start, from, size := b.Spent(), e.scan, e.index.Bytes
	e.scan = cursor{done: true}
	w.Begin(&e.index, b)
	e.walk(db, from, b, func(id shard.ID, it keyspace.Item) bool {
		missing := e.wantsUnchanged(it)
		full = missing && e.index.Bytes-size >= step.free
		if full || b.Spent()-start > step.work && !from.isAt(id, it) {
			e.scan = cursor{shard: id, key: bytes.Clone(it.Key())}
			return false
		}
		if missing {
			w.Add(it.Key(), it.Changed(), doc.open(e, fetched(db, it, b), b))
		}
		return true
	})
	w.End()
	return full
}

// Scanning reports whether some index has not read all present keys yet.
func (s *Set) Scanning() bool { return slices.ContainsFunc(s.list, scanning) }

func scanning(e *entry) bool { return !e.scan.done || len(e.stages) > 0 }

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
func (s *Set) Step(allowance int) bool {
	first := slices.IndexFunc(s.list, scanning)
	if first < 0 {
		return false
	}
	if s.bounded() {
		s.capScans()
	}
	b := unlimited()
	if e := s.list[first]; e.oldest().index.DocumentMemory == 0 { // FT.ALTER may meet a document of level 0.3, of any size
		b.LimitMemory(e.index.DocumentMemory)
	}
	s.step(first, b, allowance)
	s.unpaid += b.Used()
	if b.Overdrawn() {
		s.restart(first)
	}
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
	full := e.advance(&s.writer, &s.space.DBs[e.db], b, scanStep{work: allowance, free: limits.Free, slot: s.space.Slot})
	e.scan.paused = full && !limits.Evicting
	b.Wrote(before - b.Spent())
	at := e.position()
	s.space.AddEffect(keyspace.Checksum([]byte(e.name), at.key) ^ uint64(e.index.Bytes)<<16 ^ uint64(at.shard))
}
