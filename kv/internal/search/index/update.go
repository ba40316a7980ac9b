package index

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/data/seq"
	"diskv/kv/internal/search/schema"
)

// To remove a document and add it again would edit a list for each of its words, and move its vectors out of their graphs. So a
// document keeps its id for as long as it stays in the index, and an update edits only the entries that differ. The result
// must be exactly that of an addition of the new version, because another member may have built its trees in that way.

// Update replaces the version of a key that the index has seen. The new one may have further fields. If the key has been
// left out so far, it enters as in [Writer.Add].
func (w *Writer) Update(key []byte, slot uint64, old, next Document) {
	w.flush()
	id := w.ix.find(key)
	if id == 0 {
		w.Remove(key, old)
		w.Add(key, slot, next)
		return
	}
	if !w.budget.Spend(docWork + len(key)) {
		return
	}
	w.old.skim(old, w.budget)
	valid := w.x.skim(next, w.budget) && w.withinCap()
	switch {
	case w.budget.Overdrawn():
	case valid:
		w.updateFields(id)
	default:
		w.ix.Failures += w.x.failures()
		w.old.release(w.budget)
		w.Remove(key, old)
	}
}

func (w *Writer) updateFields(id uint64) {
	w.changed = w.changed[:0]
	for i := range w.x.fields {
		w.changed = append(w.changed, i >= len(w.old.fields) || !slices.EqualFunc(w.old.of(i), w.x.of(i), sameValue))
	}
	at, stored := w.findRecord(id)
	r := readRecord(stored)
	w.updateTerms(id, &r)
	w.updateNumbers(id)
	w.updateVectors(id)
	w.room = r.append(w.room[:0], w.x.numbers)
	if !bytes.Equal(w.room, stored) {
		w.replaceRecord(at, id, w.room)
	}
}

func sameValue(a, b Value) bool {
	return a.Kind == b.Kind && a.Number == b.Number && bytes.Equal(a.Bytes, b.Bytes)
}

func (w *Writer) findRecord(id uint64) (at int, value []byte) {
	w.key = appendID(w.key[:0], id)
	at, value, _ = w.ix.docs.Search(w.key)
	return at, value
}

func (w *Writer) replaceRecord(at int, id uint64, value []byte) {
	w.key = appendID(w.key[:0], id)
	w.Editor.Splice(&w.ix.docs, at, at+1, seq.Entry{Key: w.key, Value: value})
}

func (w *Writer) updateNumbers(id uint64) {
	ix := w.ix
	for _, n := range w.old.numbers {
		if searchable(w.old.def, n.field) && w.changed[n.field] && w.budget.Spend(editWork) {
			w.delete(&ix.numbers, appendNumberKey(w.key[:0], n.field, n.value, id))
		}
	}
	for _, n := range w.x.numbers {
		if searchable(w.x.def, n.field) && w.changed[n.field] && w.budget.Spend(editWork) {
			w.put(&ix.numbers, nil, appendNumberKey(w.key[:0], n.field, n.value, id), nil)
		}
	}
	ix.Bytes += int64(numberMemory * (len(w.x.numbers) - len(w.old.numbers)))
}

func (w *Writer) updateVectors(id uint64) {
	ix := w.ix
	for _, s := range w.old.spans {
		if w.changed[s.field] {
			w.delete(&ix.vectors, appendField(appendID(w.key[:0], id), s.field))
			ix.removals++
		}
	}
	for _, s := range w.x.spans {
		if w.changed[s.field] {
			w.put(&ix.vectors, nil, appendField(appendID(w.key[:0], id), s.field), w.x.vectors[s.from:s.to])
			ix.revisions++
		}
	}
	grown := int64(w.x.vectorBytes(ix.Def) - w.old.vectorBytes(ix.Def))
	ix.VectorBytes += grown
	ix.Bytes += grown
}

// Counter is the new value of a numeric field that has exactly one, before and after a change.
type Counter struct {
	Field int
	Value float64
}

// SetCounters is [Writer.Update] for a change of nothing but some counters, and reads no document. It returns false, and changes
// nothing, if the index has left the key out.
func (w *Writer) SetCounters(key []byte, counters []Counter) bool {
	ix := w.ix
	id := ix.find(key)
	if id == 0 {
		return false
	}
	at, stored := w.findRecord(id)
	w.room = append(w.room[:0], stored...)
	numbers := readRecord(w.room).numbers
	w.budget.Spend(editWork*(1+len(counters)) + len(key) + len(numbers))
	for ; len(counters) > 0 && len(numbers) > 0; numbers = numbers[8:] {
		var field uint64
		field, numbers = uvarint(numbers)
		c := counters[0]
		if int(field) != c.Field {
			continue
		}
		if searchable(ix.Def, c.Field) {
			w.key = appendNumberKey(w.key[:0], c.Field, binary.BigEndian.Uint64(numbers), id)
			w.delete(&ix.numbers, w.key)
			w.put(&ix.numbers, nil, appendNumberKey(w.key[:0], c.Field, ordered(c.Value), id), nil)
		}
		binary.BigEndian.PutUint64(numbers, ordered(c.Value))
		counters = counters[1:]
	}
	w.replaceRecord(at, id, w.room)
	return true
}

// MostWork bounds the work that the caps count for a value of some bytes. Each byte of an array may be a value of its own.
func MostWork(def *schema.Definition, size int, array bool) int {
	const perValue = valueWork + editWork + stemWork
	perByte := 2 * byteWork
	switch {
	case array:
		perByte = perValue
	case def.LanguageField != "":
		perByte += stemWork / minStemmed
	}
	return 2*perValue + perByte*size
}
