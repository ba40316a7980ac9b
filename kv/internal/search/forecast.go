package search

import (
	"slices"
	"time"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// A step that meets a cold document stops its member until the disk answers, because the state is half changed. So the member
// reads the documents of a step before it begins. A forecast walks like the step, but pays little more than the reads, so it
// ends at the same key or later. It changes nothing, and a wrong one only costs time.

// Empty reports whether there is neither an index nor a drop.
func (s *Set) Empty() bool { return len(s.list) == 0 && len(s.drops) == 0 }

// ForecastStep yields the documents that the next step of a drop, or else of a scan, may open. elapsed is the log time since the
// last slot, and now is that of the step in ms.
func (s *Set) ForecastStep(drops bool, elapsed time.Duration, now int64, yield func(keyspace.Item) bool) {
	pace := s.pace
	f := forecast{allowance: pace.next(elapsed), now: now, yield: yield}
	if drops {
		d := s.drops[0]
		f.walk(d, &s.space.DBs[d.db], d.scan, d.wantsUnchanged)
		return
	}
	first := slices.IndexFunc(s.list, scanning)
	if first < 0 || s.Stuck() {
		return
	}
	e := s.list[first]
	opens := e.wantsUnchanged
	if len(e.stages) > 0 {
		opens = e.wants
	}
	f.walk(e, &s.space.DBs[e.db], e.position(), opens)
}

// BeginsScan reports whether a command is a form of FT.CREATE or FT.ALTER. These read documents, but change no key.
func BeginsScan(spec *command.Spec) bool {
	return creates(spec) || spec.Name == "ft.alter" || spec.Name == "ft._alterifnx"
}

func creates(spec *command.Spec) bool {
	return spec.Name == "ft.create" || spec.Name == "ft._createifnx"
}

// ForecastFirstStep yields the documents that a command of [BeginsScan] may open.
func (l Snapshot) ForecastFirstStep(db *keyspace.Database, spec *command.Spec, args [][]byte, yield func(keyspace.Item) bool) {
	f, at := forecast{allowance: firstStep, yield: yield}, l.find(db.Number, string(args[1]))
	switch {
	case at >= 0 && !creates(spec):
		e := l[at]
		if e.scan.done {
			f.allowance = firstAlterStep
		}
		f.walk(e, db, cursor{}, e.wants)
	case at < 0 && creates(spec):
		def, err := schema.Parse(args[2:])
		if err != nil || def.Has("SKIPINITIALSCAN") {
			return
		}
		e := &entry{index: index.Index{Def: def}}
		f.walk(e, db, cursor{}, e.wants)
	}
}

// MayDrop reports whether an unfinished drop may delete a key, in any database. It opens no value.
func (s *Set) MayDrop(key []byte) bool {
	return slices.ContainsFunc(s.drops, func(d *entry) bool {
		it, found := s.space.DBs[d.db].Get(shard.Of(key), key)
		return found && d.wantsUnchanged(it)
	})
}

// forecast describes the step whose documents yield gets.
type forecast struct {
	allowance int
	now       int64 // ms; a key that has expired by then may be gone before the step
	yield     func(keyspace.Item) bool
}

func (f forecast) walk(e *entry, db *keyspace.Database, from cursor, opens func(keyspace.Item) bool) {
	b := unlimited()
	e.walk(db, from, b, func(id shard.ID, it keyspace.Item) bool {
		if b.Spent() > f.allowance && !from.isAt(id, it) {
			return false
		}
		if !opens(it) {
			return true
		}
		b.Spend(work.Seek)
		if it.Expiry() == 0 || it.Expiry() > f.now {
			payFetch(db, it, b)
		}
		return f.yield(it)
	})
}
