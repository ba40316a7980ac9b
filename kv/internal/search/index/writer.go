package index

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"diskv/internal/data/seq"
	"diskv/kv/internal/search/schema"
	"diskv/kv/internal/search/text"
	"diskv/kv/internal/work"
)

// Writer changes indexes. It gathers the postings of the added documents by term, so that a scan or a restart edits each list
// once. After an overdrawn budget the index is useless, and the caller must return to a copy from before. The zero value is ready.
type Writer struct {
	// Editor changes the trees in place. The caller ends its turns.
	Editor seq.Editor

	ix     *Index
	budget *work.Budget

	// The batch. No id of the index lies between two of its ids.
	zone      int
	runs      []run
	byTerm    map[string]int
	termBytes int      // the memory of runs and byTerm, without the postings
	numbers   [][]pair // by field, and last the hashes of the keys
	// While an empty index is loaded:
	docs, vectors *seq.Builder

	x               extract // the present document
	old             extract // its previous version, during an update
	changed         []bool  // by field, whether the two differ
	touched         []int   // runs of the present field
	term, key, room []byte
}

// run has the postings of a batch for one term.
type run struct {
	term        string
	block       []byte
	docs        int
	first, last uint64
	count       uint64 // in the present field
	weight      uint64 // in the last document
}

// Begin selects the index for the following changes, and the budget that pays for them. [Writer.End] must follow.
func (w *Writer) Begin(ix *Index, b *work.Budget) {
	w.ix, w.budget = ix, b
	w.numbers = slices.Grow(w.numbers[:0], len(ix.Def.Fields)+1)[:len(ix.Def.Fields)+1]
}

// BeginLoad is Begin for an empty index that only gets documents, in the order of a reply. Those of one slot from Born on may have any order.
func (w *Writer) BeginLoad(ix *Index, b *work.Budget) {
	w.Begin(ix, b)
	w.docs, w.vectors = ix.docs.Insert(0, nil), ix.vectors.Insert(0, nil)
}

// End completes the changes.
func (w *Writer) End() {
	w.flush()
	w.x.close(w.budget)
	w.old.close(w.budget)
	if cap(w.term)+cap(w.room) > 64*maxKept {
		w.term = nil
		w.key = nil
		w.room = nil
	}
	w.ix, w.budget = nil, nil
}

// maxKept bounds the elements of the scratch memory between two changes.
const maxKept = 1 << 10

// maxBatchTerms is the memory of terms after which a batch ends. A term takes ten times as much there as in the trees, so
// one batch for a whole index of unique tags would not fit into its member.
const maxBatchTerms = 16 << 20

// Add adds a key that has changed in a slot. Keys from before Born must arrive in the order of the key space, and later ones by slot.
func (w *Writer) Add(key []byte, slot uint64, d Document) {
	zone := w.ix.zoneOf(slot)
	if zone != w.zone && w.docs == nil || w.termBytes > maxBatchTerms {
		w.flush()
	}
	w.zone = zone
	w.ix.issued[zone]++
	w.add(uint64(zone)<<zoneShift+w.ix.issued[zone], key, slot, d)
}

// Replace gives a key other values, and keeps its place in the order. The slot counts only if the key has been left out so far.
func (w *Writer) Replace(key []byte, slot uint64, old, next Document) {
	if id := w.ix.find(key); id != 0 {
		_, stored := w.findRecord(id)
		slot = readRecord(stored).slot
	}
	if id := w.Remove(key, old); id != 0 {
		w.add(id, key, slot, next)
	} else {
		w.Add(key, slot, next)
	}
	w.flush()
}

func (w *Writer) add(id uint64, key []byte, slot uint64, d Document) {
	ix, x := w.ix, &w.x
	if !w.budget.Spend(docWork+len(key)) || !w.read(d) {
		ix.Failures += x.failures()
		return
	}
	r := record{key: key, slot: slot}
	w.count(1, &r, w.gather(id, &r))
	w.key, w.room = appendID(w.key[:0], id), r.append(w.room[:0], x.numbers)
	w.put(&ix.docs, w.docs, w.key, w.room)
	w.addVectors(id)
	w.gatherNumbers(id, key)
}

func (w *Writer) addVectors(id uint64) {
	w.countVectors(1)
	for _, s := range w.x.spans {
		w.key = appendField(appendID(w.key[:0], id), s.field)
		w.put(&w.ix.vectors, w.vectors, w.key, w.x.vectors[s.from:s.to])
	}
}

// gatherNumbers adds the numbers of the present document and the hash of its key to the batch.
func (w *Writer) gatherNumbers(id uint64, key []byte) {
	ix := w.ix
	for _, n := range w.x.numbers {
		if searchable(w.x.def, n.field) {
			w.numbers[n.field] = appendPair(w.numbers[n.field], pair{n.value, id})
		}
	}
	hashes := &w.numbers[len(ix.Def.Fields)]
	*hashes = appendPair(*hashes, pair{xxh3.Hash(key), id})
}

func searchable(def *schema.Definition, field int) bool {
	return field < len(def.Fields) && !def.Fields[field].NoIndex
}

// Remove takes out a key, which must have the document that Add got. It returns the id that the key had, or 0.
func (w *Writer) Remove(key []byte, d Document) (id uint64) {
	w.flush()
	ix, x := w.ix, &w.x
	if !w.budget.Spend(docWork+len(key)) || !w.read(d) {
		ix.Failures -= x.failures()
		return 0
	}
	id = ix.find(key)
	if id == 0 {
		panic("index: a key that leaves was never added")
	}
	r := record{key: key}
	w.count(-1, &r, w.gather(id, &r))
	w.countVectors(-1)
	for i := 0; i < len(w.runs) && w.budget.Pass(editWork); i++ {
		w.term = append(w.term[:0], w.runs[i].term...)
		w.splice(w.term, id, id, nil, -1)
	}
	w.dropBatch()
	w.delete(&ix.docs, appendID(w.key[:0], id))
	w.delete(&ix.numbers, appendNumberKey(w.key[:0], keyField, xxh3.Hash(key), id))
	ix.removals += uint64(min(len(x.spans), 1))
	for _, s := range x.spans {
		w.delete(&ix.vectors, appendField(appendID(w.key[:0], id), s.field))
	}
	for i := 0; i < len(x.numbers) && w.budget.Pass(editWork); i++ {
		w.delete(&ix.numbers, appendNumberKey(w.key[:0], x.numbers[i].field, x.numbers[i].value, id))
	}
	return id
}

// count adds the present document without its vectors to the totals, or subtracts it.
func (w *Writer) count(sign int, r *record, postings int) {
	ix := w.ix
	ix.Postings += sign * postings
	ix.length += uint64(sign) * r.length
	ix.Bytes += int64(sign * (docMemory + len(r.key) + postingMemory*postings + numberMemory*len(w.x.numbers)))
}

func (w *Writer) countVectors(sign int) {
	ix := w.ix
	vectors := int64(sign * w.x.vectorBytes(ix.Def))
	ix.VectorBytes += vectors
	ix.Bytes += vectors
}

// gather adds the terms of the present document to the batch, sets the lengths of its record, and returns the number of terms.
func (w *Writer) gather(id uint64, r *record) (terms int) {
	for i := range w.x.def.Fields {
		terms += w.gatherField(id, i, r)
	}
	return terms + w.gatherForeign(id, r)
}

func (w *Writer) gatherField(id uint64, field int, r *record) (terms int) {
	w.fieldTerms(field, w.touch)
	return w.endField(id, field, len(w.x.of(field)) > 0 && w.x.def.Fields[field].Type == schema.Text, r)
}

func (w *Writer) gatherForeign(id uint64, r *record) (terms int) {
	if w.x.foreign == "" {
		return 0
	}
	w.foreignTerms(w.touch)
	return w.endField(id, 0, false, r)
}

// fieldTerms calls visit for each occurrence of a term in a field of the present document.
func (w *Writer) fieldTerms(field int, visit func(term []byte)) {
	f, values := &w.ix.Def.Fields[field], w.x.of(field)
	for _, v := range values {
		switch {
		case f.NoIndex || v.Kind == None:
		case f.Type == schema.Text:
			w.wordTerms(f, v.Bytes, visit)
		case f.Type == schema.Tag:
			w.tagTerms(field, f, v.Bytes, visit)
		}
	}
	if len(values) == 0 && f.IndexMissing {
		w.term = appendField(w.term[:0], missingSpace+field)
		visit(w.term)
	}
}

func (w *Writer) wordTerms(f *schema.Field, s []byte, visit func(term []byte)) {
	w.term = appendField(w.term[:0], wordSpace)
	if len(s) == 0 && f.IndexEmpty {
		visit(w.term)
	}
	for len(s) > 0 && w.budget.Pass(nextWork) {
		w.term, s = text.Next(w.term[:spaceBytes], s)
		if word := w.term[spaceBytes:]; w.ix.SplitsChinese() && text.HasChinese(word) {
			w.chineseTerms(word, visit)
		} else if len(word) > 0 && !w.ix.Def.StopWords.Has(word) {
			visit(w.term)
		}
	}
}

func (w *Writer) tagTerms(field int, f *schema.Field, s []byte, visit func(term []byte)) {
	for more := true; more && w.budget.Pass(nextWork); {
		var tag []byte
		tag, s, more = nextTag(s, f.Separator)
		if len(tag) > 0 || f.IndexEmpty {
			w.term = appendTag(w.term[:0], field, f, tag)
			visit(w.term)
		}
	}
}

func appendTag(dst []byte, field int, f *schema.Field, tag []byte) []byte {
	if f.CaseSensitive {
		return append(appendField(dst, field), tag...)
	}
	return text.AppendLower(appendField(dst, field), tag)
}

// runMemory is the working memory for a term of a document.
const runMemory = 160

// touch counts a term in the present field.
func (w *Writer) touch(term []byte) {
	i, ok := w.byTerm[string(term)]
	if !ok {
		if w.byTerm == nil {
			w.byTerm = make(map[string]int)
		}
		i, w.runs = len(w.runs), append(w.runs, run{term: string(term)})
		w.byTerm[w.runs[i].term] = i
		w.termBytes += termPeak + len(term)
	}
	w.runs[i].count++
	if w.runs[i].count == 1 {
		w.touched = append(w.touched, i)
		w.budget.Spend(editWork)
		w.budget.Hold(runMemory)
	}
}

// endField writes the postings of a field, and returns the number of terms that are new in the document.
func (w *Writer) endField(id uint64, field int, words bool, doc *record) (terms int) {
	weight := weightOf(&w.ix.Def.Fields[field])
	for _, i := range w.touched {
		r := &w.runs[i]
		r.block = binary.AppendUvarint(r.block, id-r.last)
		if r.last != id {
			if r.docs == 0 {
				r.first = id
			}
			r.docs = r.docs + 1
			r.last = id
			r.weight = 0
			terms++
		}
		if words {
			r.block = frequency{uint64(field), r.count}.append(r.block)
			r.weight += weight * r.count
			doc.length, doc.most = doc.length+weight*r.count, max(doc.most, r.weight)
		}
		r.count = 0
	}
	w.budget.Free(runMemory * len(w.touched))
	w.touched = w.touched[:0]
	return terms
}

// flush moves the batch into the trees.
func (w *Writer) flush() {
	ix := w.ix
	var terms, numbers *seq.Builder
	if w.docs != nil {
		terms, numbers = ix.terms.Insert(0, nil), ix.numbers.Insert(0, nil)
		slices.SortFunc(w.runs, func(a, b run) int { return strings.Compare(a.term, b.term) })
	}
	for i := 0; i < len(w.runs) && w.budget.Pass(editWork); i++ {
		r := &w.runs[i]
		w.term = append(w.term[:0], r.term...)
		if terms == nil {
			w.splice(w.term, r.first, r.last, r.block, r.docs)
		} else {
			w.countTerm(w.term, 1)
			terms.Add(w.term, w.headValue(&list{term: w.term, docs: r.docs}, r.block))
		}
		r.block = nil // a large batch shrinks as the trees grow
	}
	w.flushNumbers(numbers)
	if w.docs != nil {
		ix.docs, ix.vectors, ix.terms, ix.numbers = w.docs.Seq(), w.vectors.Seq(), terms.Seq(), numbers.Seq()
		w.docs, w.vectors = nil, nil
	}
	w.dropBatch()
}

// flushNumbers puts the numbers of the batch into their tree, or into its builder if there is one.
func (w *Writer) flushNumbers(numbers *seq.Builder) {
	ix := w.ix
	for field, pairs := range w.numbers {
		if cap(pairs) > maxKept {
			w.numbers[field] = nil // a large batch shrinks as the tree grows
		}
		if field == len(ix.Def.Fields) {
			field = keyField
		}
		if numbers != nil {
			pairs = slices.Compact(sortPairs(pairs))
		}
		for i := 0; i < len(pairs) && w.budget.Pass(editWork); i++ {
			w.key = appendNumberKey(w.key[:0], field, pairs[i].value, pairs[i].id)
			w.put(&ix.numbers, numbers, w.key, nil)
		}
	}
}

func (w *Writer) dropBatch() {
	if cap(w.runs) > 2*maxKept {
		w.runs = nil
		w.byTerm = nil
		w.touched = nil
	}
	for i := range w.runs {
		delete(w.byTerm, w.runs[i].term) // clear would take the time for the largest batch so far
	}
	clear(w.runs)
	w.runs = w.runs[:0]
	w.termBytes = 0
	for i, pairs := range w.numbers {
		w.numbers[i] = pairs[:0]
		if cap(pairs) > maxKept {
			w.numbers[i] = nil
		}
	}
}

// put sets an entry of a tree, or adds it to the builder of that tree if there is one.
func (w *Writer) put(tree *seq.Seq, b *seq.Builder, key, value []byte) {
	if b != nil {
		b.Add(key, value)
	} else if at, _, found := tree.Search(key); !found {
		w.Editor.Splice(tree, at, at, seq.Entry{Key: key, Value: value})
	}
}

func (w *Writer) delete(tree *seq.Seq, key []byte) {
	if at, _, found := tree.Search(key); found {
		w.Editor.Splice(tree, at, at+1)
	}
}

// splice replaces the ids from first to last in the list of a term by a block, which changes its number of documents.
func (w *Writer) splice(term []byte, first, last uint64, add []byte, docs int) {
	ix, l := w.ix, list{term: term}
	at, value, known := ix.terms.Search(term)
	end, inHead := at, true
	if known {
		l, end = listOf(term, value), at+1
	} else {
		w.countTerm(term, 1)
	}
	if known && !l.inHead(first) {
		if i, e, found := ix.blockOf(&l, first, &w.key); found {
			var parts []seq.Entry
			w.room = appendSpliced(w.room[:0], e.Value, isWord(term), first, last, add)
			if len(w.room) > 0 {
				parts, _ = cut(term, w.room, false)
			}
			w.Editor.Splice(&ix.blocks, i, i+1, parts...)
			inHead = false
		}
	}
	l.docs += docs
	if l.docs == 0 {
		w.countTerm(term, -1)
		w.Editor.Splice(&ix.terms, at, end)
		return
	}
	if inHead {
		w.room = appendSpliced(w.room[:0], l.head, isWord(term), first, last, add)
		l.head = w.room
	}
	w.Editor.Splice(&ix.terms, at, end, seq.Entry{Key: term, Value: w.headValue(&l, l.head)})
}

// headValue returns the value of a list with a new head, in scratch memory. The beginning of a long head moves to the tree blocks.
func (w *Writer) headValue(l *list, head []byte) []byte {
	if len(head) > blockBytes {
		var parts []seq.Entry
		parts, head = cut(l.term, head, true)
		if len(parts) > 0 {
			at, _, _ := w.ix.blocks.Search(parts[0].Key)
			w.Editor.Splice(&w.ix.blocks, at, at, parts...)
		}
	}
	w.key = append(binary.AppendUvarint(w.key[:0], uint64(l.docs)), head...)
	return w.key
}

// minStemmed is the number of characters from which a word of a document is found by its stem, as in Redis.
const minStemmed = 4

// countTerm accounts for a term that enters or leaves the index, and keeps its stem in step.
func (w *Writer) countTerm(term []byte, sign int) {
	ix, word := w.ix, term[spaceBytes:]
	ix.Bytes += int64(sign * (termMemory + len(term)))
	if !isWord(term) {
		return
	}
	stem := ix.stemOf(ix.Def.Language, word)
	if stem == string(word) {
		return
	}
	w.key = append(append(append(w.key[:0], stem...), 0), word...)
	ix.Bytes += int64(sign * (termMemory + len(w.key)))
	if sign > 0 {
		w.put(&ix.stems, nil, w.key, nil)
	} else {
		w.delete(&ix.stems, w.key)
	}
}

type pair struct{ value, id uint64 }

// appendPair doubles a full slice. The smaller steps of append would allocate five times the final size.
func appendPair(pairs []pair, p pair) []pair {
	if len(pairs) == cap(pairs) {
		pairs = append(make([]pair, 0, 2*len(pairs)), pairs...)
	}
	return append(pairs, p)
}

// sortPairs orders by value, and keeps the order of equal ones. It is a radix sort, because comparisons would take a third of a restart.
func sortPairs(pairs []pair) []pair {
	var differing uint64
	for _, p := range pairs {
		differing |= p.value ^ pairs[0].value
	}
	spare := make([]pair, len(pairs))
	for shift := 0; shift < 64; shift += 8 {
		if uint8(differing>>shift) == 0 {
			continue
		}
		var starts [257]int
		for _, p := range pairs {
			starts[1+int(uint8(p.value>>shift))]++
		}
		for digit := range 256 {
			starts[digit+1] += starts[digit]
		}
		for _, p := range pairs {
			digit := uint8(p.value >> shift)
			spare[starts[digit]] = p
			starts[digit]++
		}
		pairs, spare = spare, pairs
	}
	return pairs
}
