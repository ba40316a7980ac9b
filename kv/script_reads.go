package kv

import "diskv/kv/internal/keyspace"

// In Redis a change invalidates the earlier reads of its key, and a later read tracks the key anew. The locks of rueidis rely on
// that: a script sets the lock and then reads it. Here a command reports its changes only at its commit, because it may be
// undone. So the reads of its scripts wait for the commit too. Those that a change has outdated are reported before the
// changes, and the others after them.

// scriptReads holds the keys that the scripts of the present command have read.
type scriptReads struct {
	list []scriptRead
	keys []byte // one after the other
}

type scriptRead struct {
	start, end int  // of its key
	changes    int  // of the command before the read
	reported   bool // before the changes
}

const (
	// maxScriptReads bounds the bytes of waiting reads. Further ones are reported at once, which can only add an invalidation.
	maxScriptReads = 4 << 20
	// keptScriptReads is the same for the memory that the next command reuses.
	keptScriptReads = 64 << 10
	scriptReadBytes = 32
)

func (r *scriptReads) bytes() int { return len(r.keys) + scriptReadBytes*len(r.list) }

func (r *scriptReads) key(read scriptRead) []byte { return r.keys[read.start:read.end] }

// add notes a read for an observer, after a number of changes.
func (r *scriptReads) add(o Observer, key []byte, changes int) {
	if r.bytes() >= maxScriptReads {
		o.Read(key)
		return
	}
	r.list = append(r.list, scriptRead{start: len(r.keys), end: len(r.keys) + len(key), changes: changes})
	r.keys = append(r.keys, key...)
}

// reportOutdated reports the reads after which the command has changed their key, in any database. o may be nil.
func (r *scriptReads) reportOutdated(o Observer, journal *keyspace.Journal) {
	if len(r.list) == 0 || o == nil || r.list[0].changes == journal.Changes {
		return
	}
	changed, flushed := make(map[string]*int), 0
	latest := make([]int, len(r.list)) // holds the values of changed
	for i, read := range r.list {
		changed[string(r.key(read))] = &latest[i]
	}
	for c := range journal.All() {
		if c.Vacated != nil {
			flushed = c.Latest
		} else if c.Undo != nil {
			continue
		} else if last := changed[string(c.Before.Key())]; last != nil {
			*last = max(*last, c.Latest)
		}
	}
	for i, read := range r.list {
		if read.changes < max(flushed, *changed[string(r.key(read))]) {
			o.Read(r.key(read))
			r.list[i].reported = true
		}
	}
}

// reportRest reports the other reads, and forgets all. o may be nil.
func (r *scriptReads) reportRest(o Observer) {
	if len(r.list) == 0 {
		return
	}
	for _, read := range r.list {
		if !read.reported && o != nil {
			o.Read(r.key(read))
		}
	}
	r.clear()
}

func (r *scriptReads) clear() {
	if r.bytes() > keptScriptReads {
		*r = scriptReads{}
	}
	r.list, r.keys = r.list[:0], r.keys[:0]
}
