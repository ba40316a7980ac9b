package dated

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/data/seq"
)

// hashedForm is the form of a hashed dictionary.
const hashedForm = 1

// Begin converts a hashed dictionary to this form. The caller then adds the rows of a date. copied
// is the size of the fields with the last hash, which are the only ones that change.
func Begin(hashed seq.Seq) (entries seq.Seq, copied int) {
	first, _, _ := hashed.Search([]byte(lastHash))
	var rows []seq.Entry
	for _, e := range hashed.Forward(first, hashed.Len()) {
		rows, copied = append(rows, seq.Entry{Key: FieldKey(e.Key), Value: e.Value}), copied+e.Size()
	}
	entries = hashed.Splice(first, hashed.Len(), append(rows, endRow(0))...)
	entries.Form = Form
	return entries, copied
}

func endRow(shift int64) seq.Entry {
	return seq.Entry{Key: []byte(endKey), Value: binary.AppendVarint(nil, shift)}
}

// Undated returns the fields as a hashed dictionary. It is the inverse of [Begin].
func (h *Hash) Undated() (hashed seq.Seq, copied int) {
	first, _, _ := h.entries.Search([]byte(lastHash))
	var fields []seq.Entry
	for _, e := range h.entries.Forward(first, h.Fields) {
		fields, copied = append(fields, seq.Entry{Key: append([]byte(lastHash), Name(e)...), Value: e.Value}), copied+e.Size()
	}
	hashed = h.entries.Splice(first, h.entries.Len(), fields...)
	hashed.Form = hashedForm
	return hashed, copied
}

// Shifted returns the sequence with all dates later by some ms.
func (h *Hash) Shifted(ms int64) seq.Seq {
	n := h.entries.Len()
	return h.entries.Splice(n-1, n, endRow(min(max(sum(h.shift, ms), -maxShift), maxShift)))
}

// WithoutEarliest returns the sequence without the n fields that expire first. Without any date
// the result is a hashed dictionary, which may be empty.
func (h *Hash) WithoutEarliest(n int) seq.Seq {
	edits := make([]seq.Entry, 0, 2*n)
	for name := range h.Earliest(n) {
		edits = append(edits, seq.Entry{Key: fieldKeyOf(name)}, seq.Entry{Key: NameKey(name)})
	}
	slices.SortFunc(edits, func(a, b seq.Entry) int { return bytes.Compare(a.Key, b.Key) })
	end := h.entries.Len() - 1
	rest := h.entries.Splice(end-n, end)
	rest = rest.Merge(edits, func(seq.Entry, []byte, bool) ([]byte, seq.Action) { return nil, seq.Remove }, nil)
	if n == h.Dates {
		left := Read(rest)
		rest, _ = left.Undated()
	}
	return rest
}
