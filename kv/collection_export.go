package kv

import (
	"iter"

	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/internal/stream"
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
		from, names := 0, draft.Dictionary{Collection: draft.Collection{Entries: v.entries}}
		if v.kind == TypeZSet {
			from = draft.FirstRank(&v.entries)
		}
		for _, e := range v.entries.Forward(from, v.entries.Len()) {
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

// Stream returns the content of a stream that passes Check.
func (v *Collection) Stream() *stream.Content { return stream.Read(&v.entries) }
