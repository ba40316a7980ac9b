package kv

import (
	"iter"

	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/internal/stream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/draft"
)

// Collection is a whole value of any type but string, for tools. Its methods have no budget.
type Collection struct {
	kind    Type
	entries seq.Seq
}

// Elements yields the arguments that add each element: field and value, score and member, or
// the element alone. The collection must pass Check, and must not be a stream.
func (v *Collection) Elements() iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		from, names := 0, draft.Dictionary{Collection: draft.Collection{Entries: v.undated()}}
		if v.kind == TypeZSet {
			from = draft.FirstRank(&v.entries)
		}
		for _, e := range names.Entries.Forward(from, names.Len()) {
			var element [][]byte
			switch v.kind {
			case TypeHash:
				element = [][]byte{names.Name(e), e.Value}
			case TypeSet:
				element = [][]byte{names.Name(e)}
			case TypeZSet:
				m := draft.ScoredOf(e)
				element = [][]byte{resp.AppendDoubleText(nil, m.Score), m.Member}
			default:
				element = [][]byte{e.Key}
			}
			if !yield(element) {
				return
			}
		}
	}
}

func (v *Collection) hasDates() bool { return v.kind == TypeHash && v.entries.Form == dated.Form }

// undated returns the entries without the dates of fields.
func (v *Collection) undated() seq.Seq {
	if !v.hasDates() {
		return v.entries
	}
	h := dated.Read(v.entries)
	entries, _ := h.Undated()
	return entries
}

// ExpiryDates yields the fields of a hash that expire, the earliest first, with their dates like
// [ImageItem.ExpiryDate]. The collection must pass Check.
func (v *Collection) ExpiryDates(wallOffset int64) iter.Seq2[[]byte, int64] {
	return func(yield func([]byte, int64) bool) {
		if !v.hasDates() {
			return
		}
		h := dated.Read(v.entries)
		for name, stamp := range h.Earliest(h.Dates) {
			if !yield(name, command.AddSaturated(h.Date(stamp), wallOffset/nanosPerMilli)) {
				return
			}
		}
	}
}

// Stream returns the content of a stream that passes Check.
func (v *Collection) Stream() *stream.Content { return stream.Read(&v.entries) }
