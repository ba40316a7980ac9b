package kv

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"diskv/shard"
)

// A cursor has 14 bits for a shard and, above them, 39 bits for a key in it.
// The key bits are 0 for the start of the shard, and otherwise a digest of the
// key. Together that is 53 bits, because some clients keep cursors in
// floating-point numbers.
//
// The start of a shard needs no memory. The process that returned another
// cursor remembers its key. After a leader change, or if the process has
// forgotten the key, SCAN begins the shard again. It then returns some keys
// twice, which Redis allows, but never omits one. A key has the same cursor on
// every member, so the next leader cannot mistake a cursor for another key.
const (
	cursorShardBits = 14
	cursorKeyBits   = 39
	maxCursors      = 4096
	maxCursorBytes  = 4 << 20
)

// cursors remembers the keys of the newest cursors.
type cursors struct {
	keys  map[uint64][]byte
	order []uint64 // oldest first
	bytes int      // of the keys
}

// position returns the place to which a cursor points. The scan continues with
// the first item of the shard at or after the key.
func (t *cursors) position(cursor uint64) (shard.ID, []byte) {
	return shard.ID(cursor % shard.Count), t.keys[cursor]
}

// remember returns a cursor for a key, which it copies.
func (t *cursors) remember(id shard.ID, key []byte) uint64 {
	digest := sha256.Sum256(key)
	name := binary.LittleEndian.Uint64(digest[:]) >> (64 - cursorKeyBits)
	for {
		if name == 0 || name > math.MaxUint64>>(64-cursorKeyBits) {
			name = 1
		}
		cursor := name<<cursorShardBits | uint64(id)
		known, taken := t.keys[cursor]
		switch {
		case !taken:
			t.add(cursor, append([]byte(nil), key...))
			return cursor
		case string(known) == string(key):
			return cursor
		}
		name++ // another key has this digest: rare, but SCAN must not omit keys
	}
}

func (t *cursors) add(cursor uint64, key []byte) {
	if t.keys == nil {
		t.keys = make(map[uint64][]byte)
	}
	for len(t.order) > 0 && (len(t.order) >= maxCursors || t.bytes+len(key) > maxCursorBytes) {
		t.bytes -= len(t.keys[t.order[0]])
		delete(t.keys, t.order[0])
		t.order = t.order[1:]
	}
	t.keys[cursor] = key
	t.order = append(t.order, cursor)
	t.bytes += len(key)
}
