package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"diskv/kv/internal/search/schema"
)

// All text fields share the list of a word. So an update splits only the changed fields into words, and takes the postings of
// the other fields from the lists that it edits.

// termUpdate changes the terms of one document.
type termUpdate struct {
	*Writer
	id     uint64
	record *record

	foreign    bool // the stems in the document's own language may differ
	keepsWords bool // some text has not changed
	lostMost   bool // the most frequent word has become rarer, so record.most is only an upper bound
}

func (w *Writer) updateTerms(id uint64, r *record) {
	u := termUpdate{Writer: w, id: id, record: r, foreign: w.old.foreign != w.x.foreign}
	for i, changed := range w.changed {
		if w.x.def.Fields[i].Type == schema.Text {
			u.foreign = u.foreign || changed && w.x.foreign != ""
			u.keepsWords = u.keepsWords || !changed && len(w.x.of(i)) > 0
		}
	}
	text := u.changedText(&w.old) + u.changedText(&w.x)
	if !w.budget.Spend(byteWork * text) {
		return
	}
	before, lost := u.gatherOld()
	if termPeak*text > cmp.Or(w.x.memoryCap, maxBatchTerms) { // the cap allows for the terms of one version only
		u.editLists(before)
		before = nil
	}
	gained := u.gatherChanged()
	u.editLists(before)
	r.length += gained.length - lost.length
	w.ix.length += gained.length - lost.length
	switch {
	case !u.keepsWords:
		r.most = gained.most
	case u.lostMost && w.budget.Spend(byteWork*w.x.textBytes(w.x.def)):
		var whole record
		w.gather(id, &whole)
		w.dropBatch()
		r.most = whole.most
	}
}

// changedText returns the bytes of a version that the update splits into terms.
func (u *termUpdate) changedText(x *extract) (n int) {
	for i := range x.fields {
		if u.changed[i] || u.foreign {
			n += x.fieldText(i)
		}
	}
	return n
}

// gatherChanged adds the terms of the changed fields to the batch, and returns the weights of their words.
func (u *termUpdate) gatherChanged() (weights record) {
	for i := range u.x.fields {
		if u.changed[i] {
			u.gatherField(u.id, i, &weights)
		}
	}
	if u.foreign {
		u.gatherForeign(u.id, &weights)
	}
	return weights
}

// gatherOld is gatherChanged for the old version. It returns the postings by run, and leaves the runs empty.
func (u *termUpdate) gatherOld() (blocks [][]byte, weights record) {
	u.x, u.old = u.old, u.x
	weights = u.gatherChanged()
	u.x, u.old = u.old, u.x
	blocks = make([][]byte, len(u.runs))
	for i, r := range u.runs {
		blocks[i] = r.block
		u.runs[i] = run{term: r.term}
	}
	return blocks, weights
}

// editLists moves the runs that differ from the old postings into the trees, and ends the batch.
func (u *termUpdate) editLists(before [][]byte) {
	for i := 0; i < len(u.runs) && u.budget.Pass(editWork); i++ {
		block := u.runs[i].block
		listed := i < len(before)
		if listed && bytes.Equal(before[i], block) {
			continue
		}
		u.term = append(u.term[:0], u.runs[i].term...)
		if u.keepsWords && isWord(u.term) {
			block, listed = u.withOtherFields(u.term, block)
		}
		docs := min(len(block), 1)
		if listed {
			docs--
		}
		u.splice(u.term, u.id, u.id, block, docs)
		u.ix.Postings += docs
		u.ix.Bytes += int64(postingMemory * docs)
	}
	u.dropBatch()
}

// frequency says how often a word occurs in a field.
type frequency struct{ field, count uint64 }

// withOtherFields adds the postings of the unchanged fields to the new ones of a word, and follows the most frequent word.
// listed says whether the list has the document so far.
func (u *termUpdate) withOtherFields(word, block []byte) (merged []byte, listed bool) {
	all := u.ix.frequencies(word, u.id)
	u.budget.Spend(seekWork + nextWork*len(all))
	listed = len(all) > 0
	before := u.ix.weight(all)
	all = slices.DeleteFunc(all, func(f frequency) bool { return u.changed[f.field] })
	for p := (postings{rest: block, words: true}); p.next(); {
		all = append(all, frequency{p.field, p.count})
	}
	slices.SortFunc(all, func(a, b frequency) int { return cmp.Compare(a.field, b.field) })
	distance := u.id
	for _, f := range all {
		merged = f.append(binary.AppendUvarint(merged, distance))
		distance = 0
	}
	switch after := u.ix.weight(all); {
	case after >= u.record.most:
		u.record.most = after
		u.lostMost = false
	case before == u.record.most:
		u.lostMost = true
	}
	return merged, listed
}

// append appends the posting of a word without its distance.
func (f frequency) append(dst []byte) []byte {
	if f.count == 1 {
		return binary.AppendUvarint(dst, 2*f.field)
	}
	return binary.AppendUvarint(binary.AppendUvarint(dst, 2*f.field+1), f.count)
}

// frequencies returns the postings of a document in the list of a word.
func (ix *Index) frequencies(word []byte, id uint64) (all []frequency) {
	_, value, found := ix.terms.Search(word)
	if !found {
		return nil
	}
	r := ix.read(new(listOf(word, value)))
	for more := r.seek(id) && r.id == id; more; more = r.nextField() {
		all = append(all, frequency{r.field, r.count})
	}
	return all
}

func (ix *Index) weight(all []frequency) (sum uint64) {
	for _, f := range all {
		sum += f.count * weightOf(&ix.Def.Fields[f.field])
	}
	return sum
}
