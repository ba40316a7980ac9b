package index

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/zeebo/xxh3"

	"diskv/internal/data/seq"
	"diskv/internal/wire"
	"diskv/kv/internal/work"
)

// To split all documents into terms takes ten times as long as to load them. So a member saves the trees docs, terms and blocks with its
// snapshot, and a restart derives only the others. The saved trees are no part of the state: a [Loader] may refuse them, and its caller
// then builds the index from the keys. They are cut into chunks, with little-endian numbers:
//
//	version  u8
//	tree     u8: 0 docs, 1 terms, 2 blocks
//	account  u64, the Bytes of the whole index
//	entries  up to the end, by key: key u32 + bytes, value u32 + bytes

// savedVersion must rise with each change to the content of the saved trees, also with the repair of a fault in it.
const savedVersion = 1

const (
	savedTrees = 3
	chunkBytes = 64 << 10 // after which a chunk is full
)

func (ix *Index) saved() [savedTrees]*seq.Seq { return [...]*seq.Seq{&ix.docs, &ix.terms, &ix.blocks} }

// Chunks yields the saved trees. Each chunk overwrites the previous one.
func (ix *Index) Chunks() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var chunk []byte
		for number, tree := range ix.saved() {
			for c := tree.Cursor(0, tree.Len()); c.Valid(); {
				chunk = binary.LittleEndian.AppendUint64(append(chunk[:0], savedVersion, byte(number)), uint64(ix.Bytes))
				for ; c.Valid() && len(chunk) < chunkBytes; c.Next() {
					chunk = wire.AppendBytes(wire.AppendBytes(chunk, c.Key), c.Value)
				}
				if !yield(chunk) {
					return
				}
			}
		}
	}
}

// SavedBytes returns about the size of the chunks.
func (ix *Index) SavedBytes() (n int64) {
	const longerHead = 6 // than that of an entry in a tree
	for _, tree := range ix.saved() {
		n += int64(tree.Bytes() + longerHead*tree.Len())
	}
	return n
}

// Loader restores an index from its chunks. It checks that the trees are well formed, and that they have exactly the present keys
// in their order. For the terms of a document it relies on the checksums of the snapshot.
//
// The calls have this order: Read for each chunk, Begin, Find for each key, AddVectors for each document if the schema has any, End.
// A successful HasExactly replaces the calls of Find.
type Loader struct {
	trees   [savedTrees]*seq.Builder
	last    [savedTrees][]byte // key
	account int64
	refused bool

	ix     Index
	writer Writer
	ids    idSet
	order  *Order            // nil if each document has the slot of its key's last change
	sum    uint64            // of [Loader.hash] for all documents
	byKey  map[uint64]uint64 // the ids by these hashes; nil before Find
	found  int
}

// NewLoader returns a loader that fills a copy of an empty index.
func NewLoader(empty *Index) *Loader {
	l := &Loader{ix: *empty, ids: idSet{pages: map[uint64]*idPage{}}}
	for i, tree := range l.ix.saved() {
		l.trees[i] = tree.Insert(0, nil)
	}
	return l
}

func (l *Loader) expect(holds bool) bool {
	l.refused = l.refused || !holds
	return !l.refused
}

// Read copies the entries of the next chunk.
func (l *Loader) Read(chunk []byte) {
	in := wire.NewReader(chunk)
	version, tree := in.Uint8(), in.Uint8()
	l.account = in.Int64()
	if !l.expect(in.Err() == nil && version == savedVersion && tree < savedTrees) {
		return
	}
	last := l.last[tree]
	for in.Len() > 0 {
		key, value := in.Bytes(len(chunk)), in.Bytes(len(chunk))
		if !l.expect(in.Err() == nil && bytes.Compare(last, key) < 0) {
			return
		}
		l.trees[tree].Add(key, value)
		last = key
	}
	l.last[tree] = bytes.Clone(last)
}

// Begin checks the saved trees, and derives the numbers, the stems and the totals. The budget must be unlimited.
func (l *Loader) Begin(b *work.Budget, order *Order) {
	l.order = order
	ix := &l.ix
	for i, tree := range ix.saved() {
		*tree = l.trees[i].Seq()
	}
	l.writer.Begin(ix, b)
	l.writer.vectors = ix.vectors.Insert(0, nil)
	if l.refused {
		return
	}
	if !l.expect(l.takeDocs()) {
		return
	}
	if !l.expect(l.hasOrder()) {
		return
	}
	if !l.expect(l.takeTerms()) {
		return
	}
	numbers := ix.numbers.Insert(0, nil)
	l.writer.flushNumbers(numbers)
	l.writer.dropBatch()
	ix.numbers = numbers.Seq()
}

// Begun reports whether [Loader.Begin] was called.
func (l *Loader) Begun() bool { return l.writer.ix != nil }

// maxSavedID leaves half of the ids to the writes. An index that has used more gets new ones.
const maxSavedID = 1 << (8*idBytes - 1)

func (l *Loader) takeDocs() (valid bool) {
	ix, w, latest := &l.ix, &l.writer, uint64(0)
	w.numbers[len(ix.Def.Fields)] = make([]pair, 0, ix.Docs())
	for _, e := range ix.docs.Forward(0, ix.Docs()) {
		r, ok := l.parseRecord(e.Value)
		if !ok || len(e.Key) != idBytes {
			return false
		}
		id, zone := idAtEnd(e.Key), ix.zoneOf(r.slot)
		if id > maxSavedID || min(id>>zoneShift, laterZone) != uint64(zone) || id == uint64(zone)<<zoneShift || max(r.slot, ix.Born) < latest {
			return false
		}
		ix.issued[zone], latest = id-uint64(zone)<<zoneShift, r.slot
		l.sum += l.hash(r.key, r.slot)
		w.x.def = ix.defOf(r.key)
		l.ids.add(id)
		w.count(1, &r, 0)
		w.gatherNumbers(id, r.key)
	}
	return true
}

// hash returns a value in which a document and its key agree.
func (l *Loader) hash(key []byte, slot uint64) uint64 {
	if l.order != nil {
		return xxh3.Hash(key)
	}
	return hashWithSlot(key, slot)
}

// hashWithSlot spreads the slot first, because XXH3 gives similar short keys equal hashes under similar seeds.
func hashWithSlot(key []byte, slot uint64) uint64 { return xxh3.HashSeed(key, slot*0x9e3779b97f4a7c15) }

// hasOrder reports whether the documents have the slots that the state gives them.
func (l *Loader) hasOrder() bool {
	if l.order == nil {
		return true
	}
	var sum uint64
	for key, slot := range l.order.All {
		sum += hashWithSlot(key, slot)
	}
	for slot, keys := range l.ix.keysBySlot {
		for _, key := range keys {
			sum -= hashWithSlot(key, slot)
		}
	}
	return sum == 0
}

// parseRecord is [readRecord] for any bytes. It makes the numbers those of the writer's present document.
func (l *Loader) parseRecord(value []byte) (r record, valid bool) {
	in, x := uvarints{rest: value}, &l.writer.x
	size := in.next()
	if size > uint64(len(in.rest)) {
		return r, false
	}
	r.key, in.rest = in.rest[:size], in.rest[size:]
	r.slot, r.length, r.most = in.next(), in.next(), in.next()
	for x.numbers = x.numbers[:0]; len(in.rest) > 0; in.rest = in.rest[8:] {
		field := in.next()
		if field > uint64(len(l.ix.Def.Fields)) || len(in.rest) < 8 {
			return r, false
		}
		x.numbers = append(x.numbers, number{int(field), binary.BigEndian.Uint64(in.rest)})
	}
	return r, !in.failed
}

func (l *Loader) takeTerms() (valid bool) {
	ix, blocks := &l.ix, 0
	for _, e := range ix.terms.Forward(0, ix.Terms()) {
		in := uvarints{rest: e.Value}
		docs := in.next()
		if len(e.Key) < spaceBytes || docs == 0 || docs > uint64(ix.Docs()) {
			return false
		}
		n, ok := l.checkList(&list{term: e.Key, docs: int(docs), head: in.rest})
		if !ok {
			return false
		}
		blocks += n
		ix.Postings += int(docs)
		l.writer.countTerm(e.Key, 1)
	}
	ix.Bytes += postingMemory * int64(ix.Postings)
	return blocks == ix.blocks.Len()
}

// checkList returns the number of a list's entries in the tree blocks.
func (l *Loader) checkList(of *list) (blocks int, valid bool) {
	tree, words := &l.ix.blocks, isWord(of.term)
	docs, _, valid := l.checkBlock(of.head, words, 0)
	if !valid || docs == of.docs {
		return 0, valid
	}
	key, last := appendBlockKey(nil, of.term, 0), uint64(0)
	from, _, _ := tree.Search(key)
	for c := tree.Cursor(from, tree.Len()); c.Valid() && len(c.Key) == len(key) && sameTerm(c.Key, key); c.Next() {
		n, end, ok := l.checkBlock(c.Value, words, last)
		if !ok || n == 0 || end != idAtEnd(c.Key) {
			return 0, false
		}
		blocks, docs, last = blocks+1, docs+n, end
	}
	return blocks, docs == of.docs && !of.inHead(last)
}

// checkBlock counts the documents of a block, whose ids must lie above another one.
func (l *Loader) checkBlock(block []byte, words bool, above uint64) (docs int, last uint64, valid bool) {
	in, fields := uvarints{rest: block}, uint64(len(l.ix.Def.Fields))
	for len(in.rest) > 0 {
		distance := in.next()
		last += distance
		if distance > maxSavedID || last <= above || distance == 0 && !words || !l.ids.has(last) {
			return 0, 0, false
		}
		docs += int(min(distance, 1))
		if words {
			if field := in.next(); field>>1 >= fields || field&1 != 0 && in.next() == 0 {
				return 0, 0, false
			}
		}
	}
	return docs, last, !in.failed
}

// HasExactly reports whether the trees have some keys with their slots, and no others. It is much faster than to find each.
func (l *Loader) HasExactly(keys iter.Seq2[[]byte, uint64]) bool {
	n, sum := 0, uint64(0)
	for key, slot := range keys {
		n, sum = n+1, sum+l.hash(key, slot)
	}
	if sum == l.sum {
		l.found = n
	}
	return sum == l.sum
}

// Find returns the id of a key that has changed in a slot. If the trees lack the key, it returns 0, and opens the document to see why.
func (l *Loader) Find(key []byte, slot uint64, open func() Document) (id uint64) {
	if l.refused {
		return 0
	}
	if l.byKey == nil {
		l.byKey = make(map[uint64]uint64, l.ix.Docs())
		for _, e := range l.ix.docs.Forward(0, l.ix.Docs()) {
			r := readRecord(e.Value)
			l.byKey[l.hash(r.key, r.slot)] = idAtEnd(e.Key)
		}
		l.expect(len(l.byKey) == l.ix.Docs())
	}
	w := &l.writer
	id = l.byKey[l.hash(key, slot)]
	if id != 0 {
		l.found++
	} else if l.expect(!w.read(open())) {
		l.ix.Failures += w.x.failures()
	}
	return id
}

// AddVectors takes the vectors of a document, which would double the size of a snapshot. The ids must ascend.
func (l *Loader) AddVectors(id uint64, d Document) {
	if l.refused {
		return
	}
	if w := &l.writer; l.expect(w.x.read(d, w.budget)) {
		w.addVectors(id)
	}
}

// End returns the index, unless the loader refuses it.
func (l *Loader) End() (ix Index, ok bool) {
	l.ix.vectors = l.writer.vectors.Seq()
	return l.ix, l.expect(l.found == l.ix.Docs() && l.ix.Bytes == l.account)
}

// uvarints reads numbers from any bytes. After a fault it has no rest, and returns 0.
type uvarints struct {
	rest   []byte
	failed bool
}

func (u *uvarints) next() uint64 {
	if b := u.rest; len(b) > 0 && b[0] < 0x80 {
		u.rest = u.rest[1:]
		return uint64(b[0])
	}
	n, size := binary.Uvarint(u.rest)
	if size <= 0 || size > 1 && u.rest[size-1] == 0 {
		u.rest, u.failed = nil, true
		return 0
	}
	u.rest = u.rest[size:]
	return n
}

// idSet is a bitmap in pages, because the ids of replaced documents leave wide gaps.
type idSet struct {
	pages  map[uint64]*idPage
	recent *idPage // saves most look-ups; may be nil
	number uint64  // of that page
}

const pageIDs = 1 << 10

type idPage [pageIDs / 8]byte

func (s *idSet) page(id uint64) *idPage {
	if s.number != id/pageIDs {
		s.number, s.recent = id/pageIDs, s.pages[id/pageIDs]
	}
	return s.recent
}

func (s *idSet) add(id uint64) {
	if s.page(id) == nil {
		s.recent = new(idPage)
		s.pages[s.number] = s.recent
	}
	s.recent[id%pageIDs/8] |= 1 << (id % 8)
}

func (s *idSet) has(id uint64) bool {
	p := s.page(id)
	return p != nil && p[id%pageIDs/8]>>(id%8)&1 != 0
}
