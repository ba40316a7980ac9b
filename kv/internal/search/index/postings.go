package index

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/data/seq"
)

// The list of a term has its documents by id, in blocks. A block is a row of postings:
//
//	tag:   distance uvarint
//	word:  distance uvarint, 2 × field + 1 if the word repeats there uvarint, [count uvarint]
//
// The distance is that from the previous id of the block, or from 0. A word has one posting for each field, so the distance
// may be 0. No block begins in the middle of a document.

// blockBytes is the size above which a block is cut. Each change copies a leaf of the tree, whatever this size.
const blockBytes = 160

func isWord(term []byte) bool { return binary.BigEndian.Uint16(term) == wordSpace }

// postings reads a block. It stands before the first posting at first.
type postings struct {
	rest  []byte
	words bool

	id           uint64
	field, count uint64 // of a word
}

func (p *postings) next() bool {
	if len(p.rest) == 0 {
		return false
	}
	var distance uint64
	distance, p.rest = uvarint(p.rest)
	p.id += distance
	if p.words {
		p.field, p.rest = uvarint(p.rest)
		p.count = 1
		if p.field&1 != 0 {
			p.count, p.rest = uvarint(p.rest)
		}
		p.field >>= 1
	}
	return true
}

// skipBelow passes the postings before an id. Afterwards rest begins with the first other one.
func (p *postings) skipBelow(id uint64) {
	for len(p.rest) > 0 {
		if distance, _ := uvarint(p.rest); p.id+distance >= id {
			return
		}
		p.next()
	}
}

// appendAfter appends postings that count from one id to a block that ends with another.
func appendAfter(block []byte, last uint64, more []byte, from uint64) []byte {
	if len(more) == 0 {
		return block
	}
	distance, more := uvarint(more)
	return append(binary.AppendUvarint(block, from+distance-last), more...)
}

// appendSpliced appends a block without its ids from first to last, and with another block in their place. That one is empty,
// or has exactly these bounds.
func appendSpliced(dst, block []byte, words bool, first, last uint64, add []byte) []byte {
	p := postings{rest: block, words: words}
	p.skipBelow(first)
	dst = append(dst, block[:len(block)-len(p.rest)]...)
	end := p.id
	if len(add) > 0 {
		dst, end = appendAfter(dst, end, add, 0), last
	}
	p.skipBelow(last + 1)
	return appendAfter(dst, end, p.rest, p.id)
}

// cut divides a block into entries of the tree blocks. It leaves the last part out if that shall stay with the term.
func cut(term, block []byte, keepLast bool) (entries []seq.Entry, last []byte) {
	p := postings{rest: block, words: isWord(term)}
	for start, from := 0, uint64(0); ; {
		for p.next() && len(p.rest) > 0 && (len(block)-len(p.rest)-start < blockBytes || p.rest[0] == 0) {
			continue
		}
		end := len(block) - len(p.rest)
		part := appendAfter(nil, 0, block[start:end], from)
		if end == len(block) && keepLast {
			return entries, part
		}
		entries = append(entries, seq.Entry{Key: appendBlockKey(nil, term, p.id), Value: part})
		if end == len(block) {
			return entries, nil
		}
		start, from = end, p.id
	}
}

func appendBlockKey(dst, term []byte, id uint64) []byte {
	dst = slices.Grow(dst, binary.MaxVarintLen32+len(term)+idBytes)
	return appendID(append(binary.AppendUvarint(dst, uint64(len(term))), term...), id)
}

// sameTerm reports whether two keys of blocks differ only in their ids.
func sameTerm(a, b []byte) bool { return bytes.Equal(a[:len(a)-idBytes], b[:len(b)-idBytes]) }

// list is an entry of the tree terms.
type list struct {
	term    []byte
	docs    int
	head    []byte // the block with the highest ids; may be empty
	derived bool   // a query has reached the word through its stem
}

func listOf(term, value []byte) list {
	docs, head := uvarint(value)
	return list{term: term, docs: int(docs), head: head}
}

// inHead reports whether an id is not below the head's first one, so that no other block needs a look.
func (l *list) inHead(id uint64) bool {
	if len(l.head) == 0 {
		return false
	}
	first, _ := uvarint(l.head)
	return id >= first
}

// blockOf returns the first block of a list that reaches up to an id, or the place for a new last block. key is scratch memory.
func (ix *Index) blockOf(l *list, id uint64, key *[]byte) (at int, e seq.Entry, found bool) {
	*key = appendBlockKey((*key)[:0], l.term, id)
	at, _, _ = ix.blocks.Search(*key)
	if at < ix.blocks.Len() {
		e = ix.blocks.At(at)
		return at, e, sameTerm(e.Key, *key)
	}
	return at, e, false
}

// reader passes a list forward.
type reader struct {
	postings
	ix     *Index
	list   *list
	bound  uint64 // no id of the present block is higher
	atHead bool
	valid  bool
	key    []byte
}

func (ix *Index) read(l *list) *reader { return &reader{ix: ix, list: l} }

// seek moves to the first posting from an id on, unless the reader is there already. It reports whether there is one.
func (r *reader) seek(id uint64) bool {
	for !r.valid || r.id < id {
		if (r.atHead || id <= r.bound) && r.next() {
			r.valid = true
			continue
		}
		r.valid = false
		if r.atHead {
			return false
		}
		r.postings, r.atHead = postings{rest: r.list.head, words: isWord(r.list.term)}, true
		id = max(id, r.bound+1)
		if !r.list.inHead(id) {
			if _, e, found := r.ix.blockOf(r.list, id, &r.key); found {
				r.rest, r.bound, r.atHead = e.Value, idAtEnd(e.Key), false
			}
		}
	}
	return true
}

// nextField moves to the next posting if that belongs to the same document.
func (r *reader) nextField() bool { return r.words && len(r.rest) > 0 && r.rest[0] == 0 && r.next() }
