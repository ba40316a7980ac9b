package kv

import (
	"bytes"

	"diskv/internal/state/origin"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/shard"
)

// The commands of a batch are known in advance. So the store searches their keys together, before it runs the
// first one; see [keyspace.Finder].

// prefetch holds the buffers that [Store.Prefetch] reuses.
type prefetch struct {
	finder   keyspace.Finder
	rests    [][]byte // for each key of the finder: the encoded arguments after it
	elements draft.Prefetcher
	results  results
}

// cachedBytes is the size up to which the CPU's cache holds all keys and their values.
const cachedBytes = 1 << 20

// Prefetch prefetches the memory that the next commands or queries need. It changes
// nothing.
//
// Among many keys, a command waits for memory at every step towards its key.
// Prefetch takes each step for all commands in one short loop, so that the
// processor loads their memory in parallel. A few dozen commands work best.
// They may be malformed.
func (s *Store) Prefetch(commands [][]byte) {
	few := s.space.Keys <= keyspace.CachedKeys
	if few && s.space.Bytes <= cachedBytes {
		return
	}
	p := &s.caches.prefetch
	p.results.forget()
	p.finder.OnlyReads = len(commands) > 0 && isQuery(commands[0])
	var last []byte
	var it keyspace.Item // of last, if known
	known := false
	for _, c := range commands {
		_, c, _ = origin.Cut(c)
		db, key, rest, ok := likelyKey(c)
		if !ok {
			continue
		}
		if !bytes.Equal(key, last) {
			last, known = key, false
			if !few {
				p.finder.Add(&s.space.DBs[db].Shards[shard.Of(key)], key)
				p.rests = append(p.rests, rest)
				continue
			}
		}
		if !known && len(rest) > 0 {
			it, _ = s.space.DBs[db].Get(shard.Of(key), key)
			known = true
		}
		p.addElement(it, rest)
	}
	p.load()
}

// addElement begins the search for the element of a collection that the arguments after its key name.
func (p *prefetch) addElement(it keyspace.Item, rest []byte) {
	if len(rest) > 0 && it.Piece.Tree() != nil {
		first, rest, _ := request.CutField(rest)
		second, _, _ := request.CutField(rest)
		p.elements.Add(it, first, second)
	}
}

// keys prefetches every step-th key for a running command.
func (p *prefetch) keys(db *keyspace.Database, keys [][]byte, step int) {
	if db.Keys <= keyspace.CachedKeys {
		return
	}
	p.results.forget()
	p.finder.OnlyReads = false
	for i := 0; i < len(keys); i += step {
		if len(keys[i]) <= MaxKey {
			p.finder.Add(&db.Shards[shard.Of(keys[i])], keys[i])
		}
	}
	p.load()
	p.results.forget() // the command may change these keys
}

// load runs all searches. There are no results yet.
func (p *prefetch) load() {
	if p.finder.Len() > 0 {
		p.results.list = p.finder.Run(p.results.list)
		for i, rest := range p.rests {
			if place := &p.results.list[i]; place.Found {
				p.addElement(place.Below, rest)
			}
		}
	}
	p.finder.Forget()
	p.elements.Run()
	clear(p.rests)
	p.rests = p.rests[:0]
}

// isQuery reports whether a command is a read without the head of an origin.
func isQuery(command []byte) bool {
	_, name, _ := request.CutName(command)
	spec, known := commands.Lookup(name)
	return known && !spec.IsWrite()
}

// likelyKey returns the database, the probable first key and the encoded further arguments of a
// command. That key is the first argument, except in a script.
func likelyKey(command []byte) (db uint8, key, rest []byte, ok bool) {
	db, name, rest := request.CutName(command)
	key, rest, ok = request.CutField(rest)
	if count, after, _ := request.CutField(rest); len(count) == 1 && count[0]-'0' <= 9 { // spares most commands the look-up
		if spec, known := commands.Lookup(name); known && spec.RunsScript() {
			key, _, ok = request.CutField(after)
			return db, key, nil, ok && count[0] != '0'
		}
	}
	return db, key, rest, ok
}

// results holds what the last prefetch has found, so that a query need not search its key again.
// The store forgets them before any change.
type results struct {
	list []keyspace.Place // in the order of the queries
	next int              // earlier queries have passed the results before this one
}

func (f *results) forget() {
	if len(f.list) > 0 {
		clear(f.list)
		f.list, f.next = f.list[:0], 0
	}
}

// get returns the item of a key in a shard, or the zero item for an absent key. known is
// false if no result proves either.
func (f *results) get(d *keyspace.ShardData, key []byte) (it keyspace.Item, known bool) {
	for i := f.next; i < len(f.list); i++ {
		if f.list[i].Shard != d { // a compaction replaces a shard together with its items
			continue
		}
		it, known = f.list[i].Get(key)
		if known {
			f.next = i
			return it, true
		}
	}
	return keyspace.Item{}, false
}
