// Package cursor gives SCAN numbers for places in the order of keys.
//
// Clients expect a cursor to be a small number, but a place in a B-tree is a whole key. A rank would not
// do: deletions shift it, and the scan would skip keys.
//
// A cursor of SCAN has 14 bits for a shard and, above them, a name for a key in it. The name is 0
// for the start of the shard, and otherwise a digest of the key. A table remembers the key.
//
// The cursors of queries are in a table of the answering process. Logged commands must get the same
// page on every member, so their table is part of the state. A query can continue both kinds.
//
// A key has the same cursor on every member. So a query whose cursor is in no table searches the
// shard for the key with that digest, and a scan can change its member at any call. If that key is
// gone, SCAN begins the shard again. It then returns some keys twice, which Redis allows. The search
// may take another key for a deleted one, and skip keys: the odds are one in 2³² for each key of the shard.
package cursor

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"diskv/internal/ordered"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

const (
	shardBits = 14

	// The limits of a table. They belong to the log format.
	maxAwaited = 4096
	maxUsed    = 1024
	maxBytes   = 4 << 20
)

// The limits of the search for the key of a cursor, which cannot pause. It first tries the keys after
// the latest cursors that this member gave in the shard: behind a load balancer, the scan was there a
// few pages ago.
const (
	searchedCursors   = 4
	searchAfterCursor = 8 << 20  // work: the bytes of keys, with keyOverhead for each
	searchFromStart   = 64 << 20 // the same
	keyOverhead       = 112
	fewToSearch       = 256 // keys that take less time than a look at the table
)

// nameRange is a range of names.
type nameRange struct{ first, count uint64 }

// digestOf returns the number of 39 bits from which the name of a key follows.
func digestOf(key []byte) uint64 {
	digest := sha256.Sum256(key)
	return binary.LittleEndian.Uint64(digest[:]) >> 25
}

var (
	queryNames  = nameRange{0, 1 << 32}
	loggedNames = nameRange{1 << 32, 1e14>>shardBits - 1<<32} // some clients keep only 14 digits
)

// entry is the place at which a cursor continues.
type entry struct {
	cursor  uint64
	key     string
	awaited uint32 // scans that have got the cursor, and have not come back with it
	age     uint64 // higher is newer; only the order belongs to the state
}

// Table remembers the keys of cursors. The zero value is empty. Used cursors have a limit of their own,
// so a fast scan cannot push out the cursor of a slow one.
type Table struct {
	entries ordered.Tree[entry] // by cursor
	used    ordered.Tree[entry] // those that no scan awaits, by age
	awaited ordered.Tree[entry] // the others, by age
	age     uint64              // of the newest entry
	bytes   int                 // of the keys
}

// clone returns a table that can change apart from t.
func (t Table) clone() Table {
	if ordered.Exists(t.entries) {
		t.entries, t.used, t.awaited = ordered.Clone(t.entries), ordered.Clone(t.used), ordered.Clone(t.awaited)
	}
	return t
}

// Len returns the number of cursors.
func (t *Table) Len() int {
	if !ordered.Exists(t.entries) {
		return 0
	}
	return ordered.Of(t.entries).Len()
}

func (t *Table) find(cursor uint64) (entry, bool) {
	if !ordered.Exists(t.entries) {
		return entry{}, false
	}
	return ordered.Of(t.entries).Get(entry{cursor: cursor})
}

// take returns the key of a cursor with which a scan has come back. It is empty for an unknown cursor.
func (t *Table) take(cursor uint64) string {
	e, ok := t.find(cursor)
	if ok {
		t.remove(e)
		e.awaited -= min(e.awaited, 1)
		t.add(e)
		t.trim()
	}
	return e.key
}

// give returns a cursor for a key.
func (t *Table) give(names nameRange, id shard.ID, key []byte) uint64 {
	for offset := digestOf(key); ; offset++ { // the rare digest of two keys needs another name
		name := names.first + offset%names.count
		cursor := name<<shardBits | uint64(id)
		e, taken := t.find(cursor)
		if name == 0 || taken && e.key != string(key) {
			continue
		}
		if taken {
			t.remove(e)
		}
		t.add(entry{cursor: cursor, key: string(key), awaited: min(e.awaited, math.MaxUint32-1) + 1})
		t.trim()
		return cursor
	}
}

// add makes an entry the newest one.
func (t *Table) add(e entry) {
	if !ordered.Exists(t.entries) {
		const degree = 8
		older := func(a, b entry) bool { return a.age < b.age }
		t.entries = ordered.New(degree, func(a, b entry) bool { return a.cursor < b.cursor })
		t.used, t.awaited = ordered.New(degree, older), ordered.New(degree, older)
	}
	t.age++
	e.age = t.age
	ordered.Of(t.entries).ReplaceOrInsert(e)
	ordered.Of(t.queueOf(e)).ReplaceOrInsert(e)
	t.bytes += len(e.key)
}

func (t *Table) remove(e entry) {
	ordered.Of(t.entries).Delete(e)
	ordered.Of(t.queueOf(e)).Delete(e)
	t.bytes -= len(e.key)
}

func (t *Table) queueOf(e entry) ordered.Tree[entry] {
	if e.awaited == 0 {
		return t.used
	}
	return t.awaited
}

// excess returns the queue whose oldest entry must go, or none if the table is within its limits.
func (t *Table) excess() ordered.Tree[entry] {
	switch {
	case ordered.Of(t.used).Len() > maxUsed || ordered.Of(t.used).Len() > 0 && t.bytes > maxBytes:
		return t.used
	case ordered.Of(t.awaited).Len() > maxAwaited || t.bytes > maxBytes:
		return t.awaited
	}
	return ordered.Tree[entry]{}
}

func (t *Table) trim() {
	for q := t.excess(); ordered.Exists(q); q = t.excess() {
		oldest, _ := ordered.Of(q).Min()
		t.remove(oldest)
	}
}

// latest returns the keys of the newest awaited cursors in a shard.
func (t *Table) latest(id shard.ID, n int) (keys []string) {
	if ordered.Exists(t.entries) {
		ordered.Of(t.awaited).Descend(func(e entry) bool {
			if shard.ID(e.cursor%shard.Count) == id {
				keys = append(keys, e.key)
			}
			return len(keys) < n
		})
	}
	return keys
}

// search returns the key in a shard that has the name of a cursor, or an empty string, and its work. It
// gives up after about the most work.
func (t *Table) search(data *keyspace.ShardData, names nameRange, cursor uint64, most int) (key string, spent int) {
	from := func(start string, limit int) bool {
		end := min(spent+limit, most)
		data.Items.AscendGreaterOrEqual(keyspace.At([]byte(start)), func(it keyspace.Item) bool {
			if names.first+digestOf(it.Key())%names.count == cursor>>shardBits {
				key = string(it.Key())
			}
			spent += keyOverhead + len(it.Key())
			return key == "" && spent < end
		})
		return key != ""
	}
	if data == nil {
		return "", 0
	}
	if data.Items.Len() > fewToSearch {
		for _, start := range t.latest(shard.ID(cursor%shard.Count), searchedCursors) {
			if from(start, searchAfterCursor) {
				return key, spent
			}
		}
	}
	from("", searchFromStart)
	return key, spent
}

// entryOverhead is the size of a cursor in an image, besides its key.
const entryOverhead = 16

// Bytes returns the length of the result of Append.
func (t *Table) Bytes() int64 { return int64(entryOverhead*t.Len() + t.bytes) }

// Append appends the cursors for an image, the used ones first and each kind by age:
//
//	cursor u64, awaiting scans u32, key u32 + bytes
func (t *Table) Append(dst []byte) []byte {
	add := func(e entry) bool {
		dst = binary.LittleEndian.AppendUint64(dst, e.cursor)
		dst = wire.AppendBytes(binary.LittleEndian.AppendUint32(dst, e.awaited), []byte(e.key))
		return true
	}
	if t.Len() > 0 {
		ordered.Of(t.used).Ascend(add)
		ordered.Of(t.awaited).Ascend(add)
	}
	return dst
}

// Read is the inverse of Append, for the table of logged commands.
func (t *Table) Read(in *wire.Reader, count uint32) {
	for ; count > 0 && in.Err() == nil; count-- {
		e := entry{cursor: in.Uint64(), awaited: in.Uint32(), key: string(in.Bytes(keyspace.MaxKey))}
		_, repeated := t.find(e.cursor)
		t.add(e)
		name := e.cursor >> shardBits
		if repeated || name-loggedNames.first >= loggedNames.count || ordered.Exists(t.excess()) || e.awaited == 0 && ordered.Of(t.awaited).Len() > 0 {
			in.Fail(image.ErrEntry)
		}
	}
}

// Scans translates between cursors and keys for the commands of one store.
type Scans struct {
	logged *Table // part of the state; images and the journal share old versions
	local  Table  // of queries
	cloned bool   // the present script has its own version of logged
}

// NewScans returns a translator that keeps the cursors of logged commands in a table of the state.
func NewScans(logged *Table) Scans { return Scans{logged: logged} }

// BeginScript precedes each run of a script.
func (s *Scans) BeginScript() { s.cloned = false }

// Position returns the key at which a cursor continues its shard.
func (s *Scans) Position(c *command.Call, cursor uint64) string {
	switch {
	case cursor < shard.Count || c.Logged && !c.Has(release.ScriptState):
		return ""
	case c.Logged:
		return s.editLogged(c).take(cursor)
	}
	if e, ok := s.logged.find(cursor); ok {
		return e.key
	}
	if key := s.local.take(cursor); key != "" {
		return key
	}
	names := queryNames
	if cursor>>shardBits >= loggedNames.first {
		names = loggedNames
	}
	key, spent := s.local.search(c.DB.Shards[cursor%shard.Count], names, cursor, c.Budget.Left/2) // the rest is for the page
	c.Spend(spent)
	return key
}

// Cursor returns a cursor for a key, which it copies.
func (s *Scans) Cursor(c *command.Call, id shard.ID, key []byte) uint64 {
	if !c.Logged {
		return s.local.give(queryNames, id, key)
	}
	c.Spend(work.Hash * len(key))
	return s.editLogged(c).give(loggedNames, id, key)
}

// editLogged returns the table of logged commands for a change. A script clones the table only
// once, so it needs one undo record for any number of pages.
func (s *Scans) editLogged(c *command.Call) *Table {
	c.Spend(work.Key)
	table := s.logged
	if !c.InScript || !s.cloned {
		c.Spend(work.Program)
		before := *table
		c.Space.RecordUndo(func() { *table = before })
		*table, s.cloned = before.clone(), true
	}
	return table
}
