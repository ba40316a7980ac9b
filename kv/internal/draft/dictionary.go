package draft

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Dictionary is a hash, or a set, whose values are empty.
//
// A small one has the order that users know from Redis: a hash that of insertion, a set of
// integers that of numbers; see also [ListedForm]. A large one has hashed names as its keys, and keeps that form.
type Dictionary struct{ Collection }

// The forms of a dictionary and the limits of the small one belong to the log format.
const (
	SmallForm  = 0
	HashedForm = 1

	SmallHash   = 128 // fields
	smallSet    = 512 // members
	smallBytes  = 17 << 10
	raisedBytes = 1 << 20
)

// HashBytes is the size of the hash before a hashed name.
const HashBytes = 4

// HashOf returns the hash of a name.
func HashOf(name []byte) uint32 { return crc32.Checksum(name, castagnoli) }

// AppendHashed appends the hash of a name, and the name. In the order of such keys a hash
// is a cursor that every member understands without any memory.
func AppendHashed(dst, name []byte) []byte {
	dst = slices.Grow(dst, HashBytes+len(name))
	return append(binary.BigEndian.AppendUint32(dst, HashOf(name)), name...)
}

// appendHashed is [AppendHashed] with pauses in a long name.
func appendHashed(c *command.Call, dst, name []byte) []byte {
	if len(name) <= work.StepBytes {
		return AppendHashed(dst, name)
	}
	hash := uint32(0)
	for step := range slices.Chunk(name, work.StepBytes) {
		hash = crc32.Update(hash, castagnoli, step)
		c.Budget.Pass(len(step))
	}
	return c.Budget.Append(binary.BigEndian.AppendUint32(dst, hash), name)
}

// OpenDictionary is [Open] for a hash or a set.
func OpenDictionary(c *command.Call, key []byte, kind keyspace.Type) Dictionary {
	return Dictionary{Open(c, key, kind)}
}

// Hashed reports whether each key begins with the hash of its name.
func (d *Dictionary) Hashed() bool { return d.Entries.Form == HashedForm }

// Name returns the field or member of an entry.
func (d *Dictionary) Name(e seq.Entry) []byte { return NameIn(&d.Entries, e) }

// NameIn is [Dictionary.Name] for the entries of a stored value.
func NameIn(entries *seq.Seq, e seq.Entry) []byte {
	if entries.Form == HashedForm {
		return e.Key[HashBytes:]
	}
	return e.Key
}

// find returns the entry of a name, or the index and key for its insertion. The key is valid until the
// next search of the command.
func (d *Dictionary) find(name []byte) (index int, e seq.Entry, found bool) {
	e.Key = name
	switch {
	case d.Hashed():
		e.Key = appendHashed(d.C, d.C.Scratch[:0], name)
		index, e.Value, found = d.Search(e.Key)
	case d.Kind == keyspace.TypeSet && d.Entries.Form == SmallForm:
		d.C.Spend(d.C.Prices().Seek)
		index, _, found = d.Entries.SearchFunc(name, CompareAsNumbers)
	default:
		d.C.Spend(work.Entry + d.C.Prices().Step/2*d.Len())
		for i, other := range d.Entries.Forward(0, d.Len()) {
			if bytes.Equal(other.Key, name) {
				return i, other, true
			}
		}
		index = d.Len()
	}
	return index, e, found
}

// CompareAsNumbers orders all strings, and integers by their value.
func CompareAsNumbers(a, b []byte) int {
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

// Get returns the value of a name.
func (d *Dictionary) Get(name []byte) (value []byte, found bool) {
	_, e, found := d.find(name)
	return e.Value, found
}

// Has reports whether a name is present.
func (d *Dictionary) Has(name []byte) bool {
	_, _, found := d.find(name)
	return found
}

// Put sets the value of a name, and reports whether the name is new.
func (d *Dictionary) Put(name, value []byte) bool {
	if len(name)+len(value) > d.smallLimit() {
		d.enlarge() // now, because it copies every value
	}
	i, e, found := d.find(name)
	e.Value = value
	if !found {
		d.insert(i, e)
	} else if d.Kind == keyspace.TypeHash {
		d.Splice(i, i+1, e)
	}
	if !d.fitsSmall(d.Len(), d.Entries.Bytes()) {
		d.enlarge()
	}
	return !found
}

// putFew rebuilds a hash of few fields once, not for each pair. It returns false for any other
// hash.
func (d *Dictionary) putFew(pairs [][]byte) bool {
	const fewFields, fewBytes = 32, 2 << 10
	size := d.Entries.Bytes()
	for _, word := range pairs {
		size += len(word)
	}
	if len(pairs) == 2 || d.Hashed() || d.Len()+len(pairs)/2 > fewFields || size > fewBytes {
		return false
	}
	entries := make([]seq.Entry, 0, fewFields)
	for _, e := range d.Entries.Forward(0, d.Len()) {
		entries = append(entries, e)
	}
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if i := slices.IndexFunc(entries, func(e seq.Entry) bool { return bytes.Equal(e.Key, pairs[0]) }); i >= 0 {
			entries[i].Value = pairs[1]
		} else {
			entries = append(entries, seq.Entry{Key: pairs[0], Value: pairs[1]})
		}
	}
	d.Splice(0, d.Len(), entries...)
	return true
}

// Remove removes a name, and reports whether it existed.
func (d *Dictionary) Remove(name []byte) bool {
	i, _, found := d.find(name)
	if found {
		d.Splice(i, i+1)
	}
	return found
}

// All yields the names with their values.
func (d *Dictionary) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) { d.all(yield) }
}

// all is the body of All; see walk.
func (d *Dictionary) all(yield func(name, value []byte) bool) {
	d.walk(0, d.Len(), false, func(_ int, e seq.Entry) bool { return yield(d.Name(e), e.Value) })
}

// smallLimit returns the most bytes of the small form. Whoever raises hash-max-listpack-value
// expects the order of insertion for longer values.
func (d *Dictionary) smallLimit() int {
	if d.Kind != keyspace.TypeHash || !d.C.Has(release.OrderedHashes) {
		return smallBytes
	}
	return int(min(max(d.C.Settings.HashValue, smallBytes), raisedBytes))
}

func (d *Dictionary) fitsSmall(count, size int) bool {
	return size <= d.smallLimit() && (count <= SmallHash || count <= smallSet && d.Kind == keyspace.TypeSet)
}

// enlarge converts the dictionary to the hashed form.
func (d *Dictionary) enlarge() {
	if !d.Hashed() {
		d.refill(HashedForm)
	}
}

// refill gives a small dictionary another form.
func (d *Dictionary) refill(form uint8) {
	entries := make([]seq.Entry, 0, d.Len())
	for _, e := range d.Entries.Forward(0, d.Len()) {
		entries = append(entries, e)
	}
	d.Entries = seq.Seq{Form: form}
	d.Fill(entries)
}

// Fill puts names and values into an empty dictionary, faster than put. It overwrites the
// slice. A repeated name has its last value.
func (d *Dictionary) Fill(entries []seq.Entry) {
	size := 0
	for _, e := range entries {
		size += e.Size()
	}
	each := work.Order / 2
	if d.C.Has(release.CheapLoops) && d.fitsSmall(len(entries), size) {
		each = work.Entry / 2
	}
	switch {
	case !d.C.Spend(each*len(entries) + size):
	case d.Hashed() || !d.fitsSmall(len(entries), size):
		d.Entries.Form = HashedForm
		d.Splice(0, 0, sortHashed(d.C, entries)...)
	case d.Kind == keyspace.TypeHash && d.C.Has(release.OrderedHashes):
		d.C.Spend(len(entries) * (size/8 + d.C.Prices().Step/2*len(entries)) / 2)
		d.Splice(0, 0, lastOfEachName(entries)...)
	case d.Kind == keyspace.TypeHash:
		for _, e := range entries {
			d.Put(e.Key, e.Value)
		}
	default:
		if d.fillListed(entries) {
			return
		}
		slices.SortFunc(entries, func(a, b seq.Entry) int { return CompareAsNumbers(a.Key, b.Key) })
		d.Splice(0, 0, slices.CompactFunc(entries, sameKey)...)
	}
}

// lastOfEachName gives each name its last value, at its first place. It reuses the slice.
func lastOfEachName(entries []seq.Entry) []seq.Entry {
	kept := entries[:0]
	var seen seq.Sieve
	for i := range entries {
		first := len(kept)
		suspect := seen.Add(entries[i].Key)
		if suspect {
			first = 0
		}
		for first < len(kept) && !bytes.Equal(kept[first].Key, entries[i].Key) {
			first++
		}
		if first == len(kept) {
			kept = kept[:first+1]
		}
		kept[first] = entries[i]
	}
	return kept
}

func sameKey(a, b seq.Entry) bool { return bytes.Equal(a.Key, b.Key) }

// sortHashed returns the last entry of each name, hashed and in order. It sorts numbers, and
// compares names only if their hashes are equal.
func sortHashed(c *command.Call, entries []seq.Entry) []seq.Entry {
	order := make([]uint64, len(entries))
	for i := range entries {
		entries[i].Key = appendHashed(c, nil, entries[i].Key)
		order[i] = uint64(binary.BigEndian.Uint32(entries[i].Key))<<32 | uint64(^uint32(i))
	}
	slices.Sort(order)
	sorted, first := make([]seq.Entry, 0, len(entries)), 0
	for i, n := range order {
		if i > 0 && n>>32 != order[i-1]>>32 {
			first = len(sorted)
		}
		e := entries[^uint32(n)]
		if !c.Spend((len(sorted) - first) * (work.Step + len(e.Key))) {
			return nil
		}
		at, repeated := slices.BinarySearchFunc(sorted[first:], e, func(a, b seq.Entry) int { return bytes.Compare(a.Key, b.Key) })
		if !repeated {
			sorted = slices.Insert(sorted, first+at, e)
		}
	}
	return sorted
}

// PutAll puts members, or fields with their values, and returns the number of new names. If
// that is cheaper, it rebuilds the dictionary.
func (d *Dictionary) PutAll(args [][]byte) int {
	step, before := 1, d.Len()
	if d.Kind == keyspace.TypeHash {
		step = 2
		if d.putFew(args) {
			return d.Len() - before
		}
	}
	n := len(args) / step
	if MayBatch(d.C) && (n > smallSet || d.Hashed() && n >= manyEdits) {
		d.putMany(args)
		return d.Len() - before
	}
	var entries []seq.Entry
	if n > smallSet && before*work.Order+2*d.Entries.Bytes() < n*work.Edit {
		entries = make([]seq.Entry, 0, before+n)
		for name, value := range d.All() {
			entries = append(entries, seq.Entry{Key: name, Value: value})
		}
	}
	for i := 0; i < len(args) && d.C.Going(); i += step {
		e := seq.Entry{Key: args[i]}
		if step == 2 {
			e.Value = args[i+1]
		}
		if entries == nil {
			d.Put(e.Key, e.Value)
		} else {
			entries = append(entries, e)
		}
	}
	if entries != nil {
		d.Entries = seq.Seq{}
		d.Fill(entries)
		d.Changed = d.Kind == keyspace.TypeHash || d.Len() > before
	}
	return d.Len() - before
}
