package search

import (
	"bytes"
	"slices"

	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/search/index"
	"diskv/kv/internal/search/query"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// FT.ALTER must not stop the searches of an application. So the trees and the graphs stay, and a scan adds the new fields to one
// document after the other. Until it has passed a key, the trees and all writes see that key under its earlier definition. Only a
// search that needs a new field waits for the scan. A search without a field name covers all TEXT fields, including new ones.
//
// A further FT.ALTER sends the scan back to the first key. So the key space falls into ranges with ever older definitions:
//
//	| the present definition | stages[0]            | stages[1]            |
//	                         ^ the scan is here     ^ it was here at the last FT.ALTER

// stage is an earlier definition, which holds from a cursor up to the next stage.
type stage struct {
	from   cursor
	reader *entry // without trees
}

// The numbers belong to the log format.
const (
	maxStages        = 32        // of an index; beyond them it scans all fields again
	firstAlterStep   = 128 << 10 // the work of the scan within the command
	coldDocumentWork = 12 << 10  // the cache misses of a document, because the order of keys is not that of ids
)

type stages []stage

// readerOf returns the reader of a key's stage, or nil if the scan has passed the key.
func (all stages) readerOf(key []byte) (reader *entry) {
	for i := 0; i < len(all) && !all[i].from.passed(key); i++ {
		reader = all[i].reader
	}
	return reader
}

// readerOf returns the entry with the definition under which the trees have a key.
func (e *entry) readerOf(key []byte) *entry {
	if earlier := e.stages.readerOf(key); earlier != nil {
		return earlier
	}
	return e
}

// oldest returns the entry with the fields that all documents have in the trees.
func (e *entry) oldest() *entry {
	if len(e.stages) == 0 {
		return e
	}
	return e.stages[len(e.stages)-1].reader
}

func (e *entry) setStages(all stages) {
	e.stages = all
	e.index.EarlierDef = nil
	if len(all) == 0 {
		return
	}
	e.index.EarlierDef = func(key []byte) *schema.Definition {
		if earlier := all.readerOf(key); earlier != nil {
			return earlier.index.Def
		}
		return nil
	}
}

// withoutTrees returns an entry that can only read documents.
func (e *entry) withoutTrees() *entry {
	return &entry{
		db: e.db, name: e.name, paths: e.paths, filter: e.filter, defined: e.defined, bytes: e.bytes, compiled: e.compiled,
		index: index.Index{Def: e.index.Def, Born: e.index.Born, DocumentMemory: e.index.DocumentMemory},
	}
}

// inherit gives a new definition the trees and the graphs of the one that it extends, if they can serve.
func (e *entry) inherit(old *entry) {
	if !old.scan.done || !e.index.Def.Extends(old.index.Def) || old.index.HasOutdatedTerms() {
		return
	}
	all := old.stages
	if len(all) == 0 || all[0].from.compare(cursor{}) > 0 {
		all = append(stages{{reader: old.withoutTrees()}}, all...)
	}
	if len(all) > maxStages {
		return
	}
	def := e.index.Def
	e.index = old.index
	e.index.Def = def
	e.defined = old.defined
	e.scan = cursor{done: true}
	e.setStages(all)
	if old.builder != nil {
		e.builder = old.builder
	}
}

// extend is [entry.advance] for the scan of FT.ALTER.
func (e *entry) extend(w *index.Writer, db *keyspace.Database, b *work.Budget, step scanStep) (full bool) {
	var old, next document
	start, from, size := b.Spent(), e.stages[0].from, e.index.Bytes
	end, slot := cursor{done: true}, max(step.slot, e.index.LastSlot())
	w.Begin(&e.index, b)
	e.walk(db, from, b, func(id shard.ID, it keyspace.Item) bool {
		full = e.wants(it) && e.index.Bytes-size >= step.free
		switch {
		case full || b.Spent()-start > step.work && !from.isAt(id, it):
			end = cursor{shard: id, key: bytes.Clone(it.Key())}
			return false
		case e.holds(it):
			b.Spend(coldDocumentWork)
			it = fetched(db, it, b)
			w.Update(it.Key(), slot, old.openIndexed(e, it, b), next.open(e, it, b))
		case e.wants(it): // SKIPINITIALSCAN has left it out
			w.Add(it.Key(), slot, next.open(e, fetched(db, it, b), b))
		}
		return true
	})
	w.End()
	e.setStages(e.stages.after(end))
	return full
}

// after returns the stages that remain when the scan has reached a cursor.
func (all stages) after(c cursor) stages {
	if c.done {
		return nil
	}
	for len(all) > 1 && all[1].from.compare(c) <= 0 {
		all = all[1:]
	}
	all = slices.Clone(all)
	all[0].from = c
	return all
}

// isAdding reports whether the scan of FT.ALTER has yet to complete a field.
func (e *entry) isAdding(name string) bool {
	return e.index.Def.Find(name) >= len(e.oldest().index.Def.Fields)
}

// lacksFieldsOf reports whether a request needs such a field.
func (e *entry) lacksFieldsOf(req *index.Request) bool {
	if len(e.stages) == 0 {
		return false
	}
	added := e.index.Def.Fields[len(e.oldest().index.Def.Fields):]
	lacksWords := slices.ContainsFunc(added, func(f schema.Field) bool { return f.Type == schema.Text && !f.NoIndex })
	if len(req.Fields) > 0 {
		lacksWords = slices.ContainsFunc(req.Fields, e.isAdding)
	}
	var lacks func(n *query.Node) bool
	lacks = func(n *query.Node) bool {
		switch {
		case n == nil:
			return false
		case n.Kind == query.Word && len(n.Fields) == 0:
			return lacksWords
		}
		return slices.ContainsFunc(n.Fields, e.isAdding) || slices.ContainsFunc(n.Children, lacks)
	}
	return e.isAdding(req.SortBy) || lacks(req.Query.Filter) || lacks(req.Query.Nearest)
}
