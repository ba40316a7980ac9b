package kv

import "diskv/internal/seq"

// MaxKey is the largest size of a key in bytes. It bounds the data besides
// values: index entries, scan positions, records. Every replica must use the
// same number. It can only grow, with a new format.
const MaxKey = 64 << 10

// degree is the degree of the trees: a node has up to 63 items. Larger nodes
// cost more per insertion and per copy after an image, smaller ones more per
// look-up.
const degree = 32

// item is a key with its value. An item in the tree never changes, because
// images share it. A new item replaces it.
//
// APPEND is no exception. It may write after the value of the item that it
// replaces. Only the newest item of a key can reach that memory. data begins
// with the key, so no two keys share memory. An image never reads beyond the
// length that it knows.
type item struct {
	data    []byte   // key, access time (see accessBytes), value
	large   *seq.Seq // a collection that is too large to be packed into the value
	expires int64    // ms of log time, > 0; 0: never
	slot    uint64   // slot of the group's log at which the item was stored here
	keyLen  uint32
	tag     Type // fits in the padding: see TestItemSize
	// marked is set in a result of APPEND or SETRANGE. Images lack it, so no logged command
	// may depend on it.
	marked bool
}

// newItem copies key and value into one piece of memory.
func newItem(kind Type, key, value []byte, expiry int64) item {
	it := newItemOf(kind, key, len(value), expiry)
	copy(it.value(), value)
	return it
}

// newItemOf copies key and adds a value of n zero bytes. The caller may write
// the value until it stores the item.
func newItemOf(kind Type, key []byte, n int, expiry int64) item {
	data := make([]byte, len(key)+accessBytes+n)
	copy(data, key)
	return item{data: data, expires: expiry, keyLen: uint32(len(key)), tag: kind}
}

// newCollection returns an item with a copy of key.
func newCollection(kind Type, key []byte, entries seq.Seq, expiry int64) item {
	if entries.Small() {
		it := newItemOf(kind, key, seq.PackedHead+entries.Bytes(), expiry)
		entries.Pack(it.value()[:0])
		return it
	}
	it := newItemOf(kind, key, 0, expiry)
	it.large = new(entries)
	return it
}

// entries returns the value of an item that is no string.
func (it item) entries() seq.Seq {
	if it.large != nil {
		return *it.large
	}
	return seq.Unpack(it.value())
}

// count returns the number of entries, which is 0 for a string.
func (it item) count() int {
	if it.kind() == TypeString {
		return 0
	}
	entries := it.entries()
	return entries.Len()
}

// at returns an item for look-ups of a key. It aliases key.
func at(key []byte) item {
	return item{data: key, keyLen: uint32(len(key))}
}

func (it item) key() []byte   { return it.data[:it.keyLen:it.keyLen] }
func (it item) value() []byte { return it.data[min(int(it.keyLen)+accessBytes, len(it.data)):] }

// length returns the number of bytes of key and value.
func (it item) length() int {
	if it.large != nil {
		return int(it.keyLen) + seq.PackedHead + it.large.Bytes()
	}
	return len(it.data) - accessBytes
}

// size returns the size of the item in the records of an image.
func (it item) size() int64 { return int64(it.length()) + entryOverhead }

// deadline is an entry of the expiry index. Its key aliases the key of the
// item.
type deadline struct {
	at  int64 // ms of log time
	key []byte
}

func (it item) deadline() deadline {
	return deadline{at: it.expiry(), key: it.key()}
}

func compareDeadlines(a, b deadline) int {
	if deadlineLess(a, b) {
		return -1
	}
	if deadlineLess(b, a) {
		return 1
	}
	return 0
}

func (it item) kind() Type      { return it.tag }
func (it item) expiry() int64   { return it.expires }
func (it item) changed() uint64 { return it.slot }
func (it item) edited() bool    { return it.marked }
