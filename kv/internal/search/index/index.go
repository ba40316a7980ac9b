// Package index has the trees of one index, and answers queries from them.
//
// The definition, the keys and their order (order.go) determine each reply, and the trees only make it fast. Each member derives its
// own, and may build them anew at a restart. So nothing that leaves this package may depend on the id of a document, on the
// cut of a list into blocks or on the shape of a tree: no result, no order, no price and no count of memory.
//
// All trees are sequences of package seq, so a copy of an [Index] is a snapshot:
//
//	tree     key                            value
//	docs     id                             key, slot, lengths and numbers of the document; see [record]
//	terms    space, word or tag             number of documents uvarint, the block with the highest ids
//	blocks   size of the term, term, id     a block with ids up to that one; see postings.go
//	stems    stem, 0, word                  nothing
//	numbers  field, ordered number, id      nothing; the field keyField has the hashes of the keys
//	vectors  id, field                      the vectors of the field
//
// An id has 6 bytes, a field and a space 2, all big-endian. The trees have neither the positions of words nor a list of each
// document's terms, which would double their size. Phrases and removals read the document instead.
package index

import (
	"cmp"
	"encoding/binary"
	"math"

	"github.com/zeebo/xxh3"

	"diskv/internal/data/seq"
	"diskv/kv/internal/search/schema"
)

// Index is the derived data of one definition.
type Index struct {
	Def *schema.Definition
	// EarlierDef returns the definition of a document that lacks the last fields so far, or nil. It is nil if none does.
	EarlierDef func(key []byte) *schema.Definition
	// Born is the slot in which the scan began. Documents from before it come first in a reply, in the order of the key space.
	// The others follow by the slot in which they have entered, and then by key. At level 0.3 they enter anew with each change.
	Born uint64
	// DocumentMemory caps the bytes that adding or removing one document may take. It is 0, for no cap, in an index of level 0.3.
	DocumentMemory int

	Failures    int   // keys that the index leaves out, because a field has a wrong value or the document exceeds the caps
	Postings    int   // pairs of a term and a document
	Bytes       int64 // the share in the memory account
	VectorBytes int64 // a part of Bytes

	// Graphs are of this member alone, and the exception to the rule above. Only [Request.Approximate] looks at them.
	Graphs Graphs

	length                                       uint64 // of all documents, in weightUnit
	docs, terms, blocks, stems, numbers, vectors seq.Seq
	issued                                       [zones]uint64
	removals                                     uint64 // of documents with vectors, so far
	revisions                                    uint64 // vectors that documents have got after they had entered, so far
}

// defOf returns the definition that numbers the fields in the record of a key.
func (ix *Index) defOf(key []byte) *schema.Definition {
	if ix.EarlierDef == nil {
		return ix.Def
	}
	return cmp.Or(ix.EarlierDef(key), ix.Def)
}

// Docs returns the number of documents.
func (ix *Index) Docs() int { return ix.docs.Len() }

// Has reports whether a key is among the documents.
func (ix *Index) Has(key []byte) bool { return ix.find(key) != 0 }

// Terms returns the number of different words and tags.
func (ix *Index) Terms() int { return ix.terms.Len() }

// Ids follow the order of a reply, except within one slot. So the first page of a tag is the beginning of its list, however long
// that is. The scan of a new index adds old keys while commands add new ones, so each sort of document counts in a zone of its own.
const (
	oldZone   = iota // changed before Born
	bornZone         // changed in that slot
	laterZone        // changed afterwards; it has all higher ids
	zones

	zoneShift = 32
	idBytes   = 6
)

func (ix *Index) zoneOf(slot uint64) int {
	switch {
	case slot < ix.Born:
		return oldZone
	case slot == ix.Born:
		return bornZone
	}
	return laterZone
}

// The spaces of terms. The tags of a field have its number.
const (
	wordSpace    = 0xffff
	missingSpace = 0x8000 // plus a field; has only the empty term
	foreignSpace = 0x4000 // see languages.go
	spaceBytes   = 2
)

// keyField is no field of any schema.
const keyField = 0xffff

// weightUnit is the weight 1. Sums of integers do not depend on their order.
const weightUnit = 100

func weightOf(f *schema.Field) uint64 { return uint64(math.Round(f.Weight * weightUnit)) }

// The memory account, in bytes. The numbers belong to the log format.
const (
	docMemory     = 48 // beside its key
	postingMemory = 3
	termMemory    = 12 // beside its text; also of a stem
	numberMemory  = 32
	vectorMemory  = 128 // beside its elements
)

// Prices, in units of package work. They belong to the log format.
const (
	docWork   = 3 << 10 // to add or remove a document, without its fields
	valueWork = 128     // to take a value from a document
	byteWork  = 8       // to split a byte of a text into words
	editWork  = 1 << 10 // to add or remove a posting or a number
	seekWork  = 512     // to find an entry of a tree
	hitWork   = 12      // to pass a posting or a hit
	nextWork  = 64      // to read a nearby entry of a tree
	loadWork  = 2 << 10 // to find the key of a document
	stemWork  = 2 << 10
)

func appendID(dst []byte, id uint64) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(dst, uint16(id>>32)), uint32(id))
}

// idAtEnd returns the id with which a key ends.
func idAtEnd(key []byte) uint64 {
	b := key[len(key)-idBytes:]
	return uint64(binary.BigEndian.Uint16(b))<<32 | uint64(binary.BigEndian.Uint32(b[2:]))
}

func appendField(dst []byte, field int) []byte {
	return binary.BigEndian.AppendUint16(dst, uint16(field))
}

func appendNumberKey(dst []byte, field int, value, id uint64) []byte {
	return appendID(binary.BigEndian.AppendUint64(appendField(dst, field), value), id)
}

// ordered maps numbers to integers of the same order. Both zeros are equal.
func ordered(x float64) uint64 {
	if x >= 0 {
		return math.Float64bits(x) | 1<<63
	}
	return ^math.Float64bits(x)
}

func unordered(n uint64) float64 {
	if n>>63 != 0 {
		return math.Float64frombits(n &^ (1 << 63))
	}
	return math.Float64frombits(^n)
}

// record is a value of the tree docs. Its encoding has the size of the key, the key, and the next three fields as uvarints. The
// numbers follow, each with its field as a uvarint and 8 ordered bytes. The field after the last one has the score.
type record struct {
	key     []byte
	slot    uint64
	length  uint64 // the weights of all words
	most    uint64 // the weights of the most frequent word
	numbers []byte
}

func (r *record) append(dst []byte, numbers []number) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(r.key))), r.key...)
	dst = binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(dst, r.slot), r.length), r.most)
	for _, n := range numbers {
		dst = binary.BigEndian.AppendUint64(binary.AppendUvarint(dst, uint64(n.field)), n.value)
	}
	return dst
}

func readRecord(b []byte) (r record) {
	size, b := uvarint(b)
	r.key, b = b[:size:size], b[size:]
	r.slot, b = uvarint(b)
	r.length, b = uvarint(b)
	r.most, r.numbers = uvarint(b)
	return r
}

// number returns the first number of a field for which fits holds. A nil fits takes any.
func (r *record) number(field int, fits func(float64) bool) (x float64, found bool) {
	for b := r.numbers; len(b) > 0; b = b[8:] {
		var f uint64
		f, b = uvarint(b)
		if int(f) != field {
			continue
		}
		x = unordered(binary.BigEndian.Uint64(b))
		if fits == nil || fits(x) {
			return x, true
		}
	}
	return 0, false
}

func uvarint(b []byte) (n uint64, rest []byte) {
	if b[0] < 0x80 {
		return uint64(b[0]), b[1:]
	}
	n, size := binary.Uvarint(b)
	return n, b[size:]
}

// find returns the id of a key, or 0.
func (ix *Index) find(key []byte) (id uint64) {
	var room [16]byte
	from := appendNumberKey(room[:0], keyField, xxh3.Hash(key), 0)
	hash := from[:len(from)-idBytes]
	for i, _, _ := ix.numbers.Search(from); i < ix.numbers.Len(); i++ {
		row := ix.numbers.At(i).Key
		if string(row[:len(hash)]) != string(hash) {
			break
		}
		_, value, _ := ix.docs.Search(row[len(hash):])
		if string(readRecord(value).key) == string(key) {
			return idAtEnd(row)
		}
	}
	return 0
}

// records reads the records of ascending ids.
type records struct {
	docs   *seq.Seq
	cursor seq.Cursor
	last   uint64
	key    [idBytes]byte
}

func (ix *Index) records() *records {
	return &records{docs: &ix.docs, cursor: ix.docs.Cursor(0, ix.docs.Len())}
}

// nearIDs is the distance up to which steps are faster than a search.
const nearIDs = 16

func (r *records) get(id uint64) record {
	key, near := appendID(r.key[:0], id), id-r.last <= nearIDs
	r.last = id
	if near {
		r.cursor.Seek(key)
		return readRecord(r.cursor.Value)
	}
	_, value, _ := r.docs.Search(key)
	return readRecord(value)
}
