package kv

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"strconv"

	"diskv/internal/resp"
	"diskv/shard"
)

// keepsCursors marks a command whose cursors only the answering process knows.
const keepsCursors Flags = 1 << 49

// Limits of one SCAN, so that it does not delay other commands.
const (
	scanDefaultCount = 10
	scanMaxKeys      = 10_000  // visited keys
	scanMaxReply     = 1 << 20 // bytes, after which it visits no further key
)

// scan implements SCAN cursor [MATCH pattern] [COUNT n] [TYPE type]. It returns
// keys in the order of (shard, key), starting at the cursor. In the log it
// returns whole shards, because members remember different cursors.
func scan(c *call) {
	o, ok := c.scanOptions(1)
	if !ok || c.checking() {
		return
	}
	var keys []byte // of the reply, encoded
	n, looked := 0, int64(0)
	next := uint64(0)
	last := shard.ID(0)
	from, key := c.s.cursors.position(o.cursor)
	if c.logged {
		key = nil
	}
	g := glob{pattern: o.pattern, budget: c.budget}
	c.db.shards.ascend(from, key, func(id shard.ID, it item) bool {
		if (looked >= o.count || len(keys) > scanMaxReply) && (id != last || !c.logged) {
			if id != last {
				next = shardCursor(id)
			} else {
				next = c.s.cursors.remember(id, it.key())
			}
			return false
		}
		looked++
		last = id
		if !c.spend(workVisit) {
			return false
		}
		// A key that expires between log time and now would leave the answer of
		// a look-up open. SCAN promises nothing about keys that change while it
		// runs.
		if it.expiry() != 0 && it.expiry() <= c.now {
			return true
		}
		if (!o.typed || it.kind() == o.kind) && (o.pattern == nil || g.match(it.key())) {
			c.spend(2 * workReply * len(it.key()))
			keys = resp.AppendBulk(keys, it.key())
			n++
		}
		return true
	})
	reached := shard.Count
	if next != 0 {
		reached = int(next % shard.Count)
	}
	c.spend(workSkip * (reached - int(from)))
	c.out = resp.AppendArray(c.out, 2)
	c.out = resp.AppendBulkString(c.out, strconv.FormatUint(next, 10))
	c.out = resp.AppendArray(c.out, n)
	c.out = append(c.out, keys...)
}

type scanOptions struct {
	cursor  uint64
	pattern []byte // nil: all
	count   int64
	typed   bool
	kind    Type // of the keys, if typed; 0: an unknown type, which no key has
}

// cursor parses argument i, like [call.integer].
func (c *call) cursor(i int) (uint64, bool) {
	const longest = 32
	cursor, err := strconv.ParseUint(string(cut(c.args[i], longest)), 10, 64)
	if err != nil || len(c.args[i]) > longest {
		c.fail(errCursor)
		return 0, false
	}
	return cursor, true
}

// scanOptions parses the arguments of a scan from its cursor on. If they are wrong, it
// fails the call and returns false.
func (c *call) scanOptions(first int) (o scanOptions, ok bool) {
	cursor, ok := c.cursor(first)
	if !ok {
		return o, false
	}
	o = scanOptions{cursor: cursor, count: scanDefaultCount}
	for i := first + 1; i < len(c.args); i += 2 {
		if i+1 == len(c.args) {
			c.fail(errSyntax)
			return o, false
		}
		value := c.args[i+1]
		switch {
		case is(c.args[i], "MATCH"):
			o.pattern = value
		case is(c.args[i], "COUNT"):
			n, ok := c.integer(i + 1)
			if !ok {
				return o, false
			}
			if n < 1 {
				c.fail(errSyntax)
				return o, false
			}
			o.count = min(n, scanMaxKeys)
		case is(c.args[i], "TYPE") && first == 1:
			o.typed, o.kind = true, typeNamed(value)
		default:
			c.fail(errSyntax)
			return o, false
		}
	}
	return o, true
}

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

func shardCursor(id shard.ID) uint64 { return uint64(id) }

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
