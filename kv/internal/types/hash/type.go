// Package hash is the type hash. Its entries are a [draft.Dictionary]: in the order of insertion while it is
// small, as in Redis, and then in the order of the fields' hashes. A hash in which fields expire has the
// layout of package dated, and [draft.Hash] hides those that have expired.
package hash

import (
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/kv/internal/command"
	"diskv/kv/internal/dated"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
)

// Type implements [value.Type].
type Type struct{}

// Commands implements [value.Type].
func (Type) Commands() []*command.Spec { return slices.Concat(hashCommands, hashExpiryCommands) }

var (
	_ value.InParts  = Type{}
	_ value.Digester = Type{}
)

// Check implements [value.Type].
func (Type) Check(p value.Part) error {
	switch p.Entries.Form {
	case draft.SmallForm:
		return p.CheckDistinct(0)
	case draft.HashedForm:
		return p.CheckEntries(value.Ascending, value.CheckHashed)
	case dated.Form:
		err := p.CheckEntries(value.Ascending, func(e seq.Entry) error { return dated.CheckEntry(p.Entries, e) })
		if err == nil && p.Last {
			err = dated.CheckEnd(p.Entries)
		}
		return err
	}
	return p.UnknownForm()
}

// Dump implements [value.Type].
func (Type) Dump(c *command.Call, it keyspace.Item, d rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	if it.HasDates() {
		return datedWriter(c, it, d.DatedHashKind())
	}
	h := draft.Dictionary{Collection: draft.Of(c, it)}
	return rdb.KindHash, func(w *rdb.Writer) {
		w.Count(h.Len())
		for _, e := range h.Each(0, h.Len()) {
			w.String(h.Name(e))
			w.String(e.Value)
		}
	}
}

// datedWriter is Dump for a hash with dates. It includes the expired fields that are still
// stored, as Redis does.
func datedWriter(c *command.Call, it keyspace.Item, kind rdb.Kind) (rdb.Kind, func(*rdb.Writer)) {
	v, dates := draft.Of(c, it), it.Dates()
	dateOf := func(expiry int64) int64 {
		if expiry == 0 {
			return 0
		}
		return max(c.DateOf(expiry), 1)
	}
	fields := func(yield func(rdb.Field) bool) {
		for _, e := range v.Each(0, dates.Fields) {
			name := dated.Name(e)
			if !c.Spend(c.Prices().Seek+len(name)) || !yield(rdb.Field{Name: name, Value: e.Value, Date: dateOf(dates.DateOf(name))}) {
				return
			}
		}
	}
	return kind, func(w *rdb.Writer) { w.DatedHash(kind, dates.Fields, dateOf(it.FirstDate()), fields) }
}

// Restore implements [value.Type].
func (t Type) Restore(c *command.Call, key []byte, v rdb.Value, expiry int64) (keyspace.Item, string) {
	if v.Dates != nil {
		return value.Build(t.Builder(c, key), v, expiry)
	}
	return value.RestoreWhole(draft.Replacement(c, key, keyspace.TypeHash), v, expiry, func(to *draft.Collection) bool {
		h := draft.Dictionary{Collection: *to}
		var few [16]seq.Entry // spares a small hash the allocation
		entries := slices.Grow(few[:0], len(v.Strings)/2)
		for i := range len(v.Strings) / 2 {
			entries = append(entries, seq.Entry{Key: v.Strings[2*i], Value: v.Strings[2*i+1]})
		}
		h.Fill(entries)
		*to = h.Collection
		return true
	})
}

// Builder implements [value.InParts].
func (Type) Builder(c *command.Call, key []byte) value.Builder {
	return &builder{hash: draft.Dictionary{Collection: draft.Replacement(c, key, keyspace.TypeHash)}, names: draft.NewNames(c)}
}

type builder struct {
	hash   draft.Dictionary
	names  *draft.Names
	dates  draft.Dates
	fields int
}

func (b *builder) Add(part rdb.Value) string {
	c := b.hash.C
	return value.AddStrings(c, part, func(i int) {
		if i%2 == 0 {
			return
		}
		b.names.Add(part.Strings[i-1], part.Strings[i])
		if part.Dates != nil && part.Dates[i/2] != 0 {
			date, _ := c.Expiry(command.Moment{Given: part.Dates[i/2]}) // only a relative one can fail
			b.dates.Add(c, part.Strings[i-1], max(date, 1))
		}
		b.fields++
	})
}

func (b *builder) Finish(rdb.Value) (draft.Collection, bool) {
	b.hash.PutNames(b.names)
	distinct := b.hash.Len() == b.fields
	if distinct {
		b.hash.PutDates(&b.dates)
	}
	return b.hash.Collection, distinct
}

// Elements implements [value.Type].
func (Type) Elements(entries *seq.Seq) iter.Seq[[][]byte] {
	entries = undated(entries)
	return value.Words(entries, 0, func(e seq.Entry) [][]byte { return [][]byte{draft.NameIn(entries, e), e.Value} })
}

// undated returns the entries without the dates of fields.
func undated(entries *seq.Seq) *seq.Seq {
	if entries.Form != dated.Form {
		return entries
	}
	h := dated.Read(*entries)
	plain, _ := h.Undated()
	return &plain
}

// Digest implements [value.Digester]. It covers which fields expire, but not when.
func (Type) Digest(entries *seq.Seq, _, inAnyOrder func([]byte)) {
	if entries.Form == dated.Form {
		h := dated.Read(*entries)
		for name := range h.Earliest(h.Dates) {
			inAnyOrder(append([]byte("expires "), name...))
		}
	}
	entries = undated(entries)
	for _, e := range entries.Forward(0, entries.Len()) {
		inAnyOrder(seq.Entry{Key: draft.NameIn(entries, e), Value: e.Value}.Append(nil))
	}
}

// Encoding implements [value.Type].
func (Type) Encoding(it keyspace.Item, by value.EncodingRules) string {
	entries := it.Entries()
	if !it.HasDates() && compact(entries, entries.Len(), by) {
		return "listpack"
	}
	return "hashtable"
}

// compact is the [value.Compact] of hashes.
func compact(entries seq.Seq, n int, by value.EncodingRules) bool {
	return value.AllCompact(entries, n, by.HashEntries, func(e seq.Entry) bool {
		return int64(max(len(draft.NameIn(&entries, e)), len(e.Value))) <= by.HashValue
	})
}
