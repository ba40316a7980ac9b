package kv

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"

	"diskv/internal/seq"
)

// dictionary is a hash, or a set, whose values are empty.
//
// A small one has the order that users know from Redis: a hash that of insertion, a set of
// integers that of numbers. A large one has hashed names as its keys, and keeps that form.
type dictionary struct{ collection }

// The forms of a dictionary and the limits of the small one belong to the log format.
const (
	smallForm  = 0
	hashedForm = 1

	smallHash  = 128 // fields
	smallSet   = 512 // members
	smallBytes = 17 << 10
)

// hashBytes is the size of the hash before a hashed name.
const hashBytes = 4

// appendHashed appends the hash of a name, and the name. In the order of such keys a hash
// is a cursor that every member understands without any memory.
func appendHashed(dst, name []byte) []byte {
	dst = slices.Grow(dst, hashBytes+len(name))
	return append(binary.BigEndian.AppendUint32(dst, crc32.Checksum(name, castagnoli)), name...)
}

func (c *call) dictionary(key []byte, kind Type) dictionary {
	return dictionary{c.collection(key, kind)}
}

func (d *dictionary) hashed() bool { return d.entries.Form == hashedForm }

// name returns the field or member of an entry.
func (d *dictionary) name(e seq.Entry) []byte {
	if d.hashed() {
		return e.Key[hashBytes:]
	}
	return e.Key
}

// find returns the entry of a name, or the index and key for its insertion.
func (d *dictionary) find(name []byte) (index int, e seq.Entry, found bool) {
	e.Key = name
	switch {
	case d.hashed():
		e.Key = appendHashed(nil, name)
		index, e.Value, found = d.search(e.Key)
	case d.kind == TypeSet:
		d.c.spend(workSeek)
		index, _, found = d.entries.SearchFunc(name, compareAsNumbers)
	default:
		d.c.spend(workEntry + workStep/2*d.len())
		for i, other := range d.entries.Forward(0, d.len()) {
			if bytes.Equal(other.Key, name) {
				return i, other, true
			}
		}
		index = d.len()
	}
	return index, e, found
}

// compareAsNumbers orders all strings, and integers by their value.
func compareAsNumbers(a, b []byte) int {
	sign := func(s []byte) int {
		if len(s) > 0 && s[0] == '-' {
			return -1
		}
		return 1
	}
	if order := cmp.Compare(sign(a)*len(a), sign(b)*len(b)); order != 0 {
		return order
	}
	return sign(a) * bytes.Compare(a, b)
}

func (d *dictionary) get(name []byte) (value []byte, found bool) {
	_, e, found := d.find(name)
	return e.Value, found
}

func (d *dictionary) has(name []byte) bool {
	_, _, found := d.find(name)
	return found
}

// put sets the value of a name, and reports whether the name is new.
func (d *dictionary) put(name, value []byte) bool {
	if len(name)+len(value) > smallBytes {
		d.enlarge() // now, because it copies every value
	}
	i, e, found := d.find(name)
	if e.Value = value; !found {
		d.splice(i, i, e)
	} else if d.kind == TypeHash {
		d.splice(i, i+1, e)
	}
	if !d.fitsSmall(d.len(), d.entries.Bytes()) {
		d.enlarge()
	}
	return !found
}

// putFew rebuilds a hash of few fields once, not for each pair. It returns false for any other
// hash.
func (d *dictionary) putFew(pairs [][]byte) bool {
	const fewFields, fewBytes = 32, 2 << 10
	size := d.entries.Bytes()
	for _, word := range pairs {
		size += len(word)
	}
	if len(pairs) == 2 || d.hashed() || d.len()+len(pairs)/2 > fewFields || size > fewBytes {
		return false
	}
	entries := make([]seq.Entry, 0, fewFields)
	for _, e := range d.entries.Forward(0, d.len()) {
		entries = append(entries, e)
	}
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if i := slices.IndexFunc(entries, func(e seq.Entry) bool { return bytes.Equal(e.Key, pairs[0]) }); i >= 0 {
			entries[i].Value = pairs[1]
		} else {
			entries = append(entries, seq.Entry{Key: pairs[0], Value: pairs[1]})
		}
	}
	d.splice(0, d.len(), entries...)
	return true
}

// remove removes a name, and reports whether it existed.
func (d *dictionary) remove(name []byte) bool {
	i, _, found := d.find(name)
	if found {
		d.splice(i, i+1)
	}
	return found
}

// all yields the names with their values.
func (d *dictionary) all() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for _, e := range d.forward(0, d.len()) {
			if !yield(d.name(e), e.Value) {
				return
			}
		}
	}
}

func (d *dictionary) fitsSmall(count, size int) bool {
	return size <= smallBytes && (count <= smallHash || count <= smallSet && d.kind == TypeSet)
}

// enlarge converts the dictionary to the hashed form.
func (d *dictionary) enlarge() {
	if d.hashed() {
		return
	}
	entries := make([]seq.Entry, 0, d.len())
	for _, e := range d.entries.Forward(0, d.len()) {
		entries = append(entries, e)
	}
	d.entries = seq.Seq{Form: hashedForm}
	d.fill(entries)
}

// fill puts names and values into an empty dictionary, faster than put. It overwrites the
// slice. A repeated name has its last value.
func (d *dictionary) fill(entries []seq.Entry) {
	size := 0
	for _, e := range entries {
		size += e.Size()
	}
	switch {
	case !d.c.spend(workOrder/2*len(entries) + size):
	case d.hashed() || !d.fitsSmall(len(entries), size):
		d.entries.Form = hashedForm
		d.splice(0, 0, d.c.sortHashed(entries)...)
	case d.kind == TypeHash:
		for _, e := range entries {
			d.put(e.Key, e.Value)
		}
	default:
		slices.SortFunc(entries, func(a, b seq.Entry) int { return compareAsNumbers(a.Key, b.Key) })
		d.splice(0, 0, slices.CompactFunc(entries, sameKey)...)
	}
}

func sameKey(a, b seq.Entry) bool { return bytes.Equal(a.Key, b.Key) }

// sortHashed returns the last entry of each name, hashed and in order. It sorts numbers, and
// compares names only if their hashes are equal.
func (c *call) sortHashed(entries []seq.Entry) []seq.Entry {
	order := make([]uint64, len(entries))
	for i := range entries {
		entries[i].Key = appendHashed(nil, entries[i].Key)
		order[i] = uint64(binary.BigEndian.Uint32(entries[i].Key))<<32 | uint64(^uint32(i))
	}
	slices.Sort(order)
	sorted, first := make([]seq.Entry, 0, len(entries)), 0
	for i, n := range order {
		if i > 0 && n>>32 != order[i-1]>>32 {
			first = len(sorted)
		}
		e := entries[^uint32(n)]
		if !c.spend((len(sorted) - first) * (workStep + len(e.Key))) {
			return nil
		}
		at, repeated := slices.BinarySearchFunc(sorted[first:], e, func(a, b seq.Entry) int { return bytes.Compare(a.Key, b.Key) })
		if !repeated {
			sorted = slices.Insert(sorted, first+at, e)
		}
	}
	return sorted
}

// putAll puts members, or fields with their values, and returns the number of new names. If
// that is cheaper, it rebuilds the dictionary.
func (d *dictionary) putAll(args [][]byte) int {
	step, before := 1, d.len()
	if d.kind == TypeHash {
		if step = 2; d.putFew(args) {
			return d.len() - before
		}
	}
	n := len(args) / step
	var entries []seq.Entry
	if n > smallSet && before*workOrder+2*d.entries.Bytes() < n*workEdit {
		entries = make([]seq.Entry, 0, before+n)
		for name, value := range d.all() {
			entries = append(entries, seq.Entry{Key: name, Value: value})
		}
	}
	for i := 0; i < len(args) && d.c.going(); i += step {
		e := seq.Entry{Key: args[i]}
		if step == 2 {
			e.Value = args[i+1]
		}
		if entries == nil {
			d.put(e.Key, e.Value)
		} else {
			entries = append(entries, e)
		}
	}
	if entries != nil {
		d.entries = seq.Seq{}
		d.fill(entries)
		d.changed = d.kind == TypeHash || d.len() > before
	}
	return d.len() - before
}

// removeNames returns the command that removes names of a type, such as HDEL key field ...
func removeNames(kind Type, event string) func(*call) {
	return func(c *call) {
		if c.checking() {
			return
		}
		d := c.dictionary(c.args[1], kind)
		before := d.len()
		for i := 2; i < len(c.args) && c.going(); i++ {
			d.remove(c.args[i])
		}
		d.save(event)
		c.number(before - d.len())
	}
}

// hasName returns the command that looks for a name of a type, such as HEXISTS key field.
func hasName(kind Type) func(*call) {
	return func(c *call) {
		if !c.checking() {
			d := c.dictionary(c.args[1], kind)
			c.yes(d.has(c.args[2]))
		}
	}
}
