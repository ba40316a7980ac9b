package search

import (
	"fmt"

	"diskv/internal/redis/indexdef"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/image"
)

// Recorder is a watcher of the space that passes the changes of definitions on to replicas.
type Recorder interface {
	IndexChanged(db uint8, args [][]byte, whole func() indexdef.Definition)
}

// record tells the feed of a command that concerns an index. Its first argument is a name or an alias.
func (s *Set) record(e *entry, command, first string, rest ...[]byte) {
	for _, w := range s.space.Watchers() {
		if r, ok := w.(Recorder); ok {
			r.IndexChanged(e.db, append(indexdef.Command(command, first), rest...), e.definition)
		}
	}
}

// recordFlush drops the indexes of a database by name, because the feed lacks a flush that removes no key.
func (s *Set) recordFlush(db uint8) {
	for _, e := range s.list {
		if e.db == db {
			s.record(e, indexdef.Drop, e.name)
		}
	}
}

// definition describes the index for a copy. There it covers all keys, because a copy does not know their ages.
func (e *entry) definition() indexdef.Definition {
	d := indexdef.Definition{DB: int(e.db), Name: e.name, Aliases: e.aliases}
	for _, word := range e.index.Def.ScanningWords() {
		d.Words = append(d.Words, string(word))
	}
	return d
}

// exactInfo returns the entries of FT.INFO from which another diskv creates the index, and by which two are compared.
func (e *entry) exactInfo() pairs {
	p, tuning := pairs{indexdef.WordsEntry, e.definition().Words, indexdef.AliasesEntry, e.aliases}, []string(nil)
	for _, f := range e.index.Def.Fields {
		if f.HasGraph() {
			tuning = append(tuning, fmt.Sprintf("%s EF_RUNTIME %d EPSILON %g", f.Name, f.Graph.Runtime, f.Graph.Epsilon))
		}
	}
	if tuning != nil {
		p = append(p, indexdef.TuningEntry, tuning)
	}
	return p
}

// Definitions describes the indexes for a copy.
func (l Snapshot) Definitions() (all []indexdef.Definition) {
	for _, e := range l {
		all = append(all, e.definition())
	}
	return all
}

// ReadDefinition reads a record of an image by itself, for a tool. It returns nil after an error.
func ReadDefinition(in *wire.Reader, count uint32) *indexdef.Definition {
	var s Set
	s.ReadRecord(in, image.Index, count, ^uint64(0), release.Current)
	if in.Err() != nil {
		return nil
	}
	return new(s.list[0].definition())
}
