// Package stream is the type stream, with its consumer groups. Entries, groups, consumers and pending entries
// are rows of one collection, so a stream moves, rolls back and is copied like any other value. Package
// diskv/internal/data/stream has the layout of the rows, because tools read it too. Here the name stream means that package.
package stream

import (
	"bytes"
	"iter"
	"slices"

	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// Type implements [value.Type].
type Type struct{}

// Commands implements [value.Type].
func (Type) Commands() []*command.Spec { return streamCommands }

var _ value.InParts = Type{}

// Check implements [value.Type].
func (Type) Check(p value.Part) error {
	if p.Entries.Form != 0 {
		return p.UnknownForm()
	}
	err := stream.CheckFrom(p.Entries, p.First)
	if err == nil && p.Level < release.IdempotentProducers {
		err = stream.CheckWithoutProducers(p.Entries)
	}
	if err == nil && p.Last {
		err = stream.CheckEnd(p.Entries)
	}
	return err
}

// groupRowBytes is the memory for a row of a group during DUMP.
const groupRowBytes = 96

// Dump implements [value.Type].
func (Type) Dump(c *command.Call, it keyspace.Item, d rdb.Dialect) (rdb.Kind, func(*rdb.Writer)) {
	v := draft.Of(c, it)
	length, _, _ := v.Search(stream.HeadKey)
	c.Budget.Hold(groupRowBytes * (v.Len() - length))
	rest := stream.ReadRows(v.Forward(length, v.Len()))
	entries := func(yield func(stream.Entry) bool) {
		for _, row := range v.Each(0, length) {
			e := stream.ReadEntry(row)
			if !c.Spend(work.Gather+work.Next*e.Fields.Len()+len(e.Fields)/8) || !yield(e) {
				return
			}
		}
	}
	kind := d.StreamKind(rest)
	if d == rdb.AnyDialect && c.Has(release.ShortBackSizes) {
		d = rdb.Redis88 // the only form of a disputed size that no server takes by mistake
	}
	return kind, func(w *rdb.Writer) {
		w.For(d)
		w.Stream(kind, entries, rest, c.Spend)
	}
}

// Restore implements [value.Type].
func (t Type) Restore(c *command.Call, key []byte, v rdb.Value, expiry int64) (keyspace.Item, string) {
	if draft.MayBatch(c) {
		return value.Build(t.Builder(c, key), v, expiry)
	}
	return value.RestoreWhole(draft.Replacement(c, key, keyspace.TypeStream), v, expiry, func(to *draft.Collection) bool {
		n, size := v.Stream.Size()
		if !c.Spend(work.Entry*n + size + work.Sort(n-len(v.Stream.Entries), size)) {
			return false
		}
		rows, err := v.Stream.Rows()
		to.Splice(0, 0, rows...)
		return err == nil
	})
}

// Builder implements [value.InParts].
func (Type) Builder(c *command.Call, key []byte) value.Builder {
	b := &builder{rows: draft.Replacement(c, key, keyspace.TypeStream)}
	b.out = b.rows.Insert(0)
	return b
}

type builder struct {
	rows    draft.Collection
	out     draft.Builder
	entries int
	lastID  stream.ID
}

func (b *builder) Add(part rdb.Value) string {
	for _, e := range part.Stream.Entries {
		row := e.Row()
		if e.CheckAfter(b.lastID) != nil || !b.out.Add(row.Key, row.Value) {
			return value.ErrBadPayload
		}
		b.lastID = e.ID
		b.entries++
	}
	return ""
}

// Finish adds the rows that follow the entries.
func (b *builder) Finish(last rdb.Value) (draft.Collection, bool) {
	others := draft.NewBatch(b.rows.C)
	if last.Stream.OtherRows(b.lastID, b.entries, func(row seq.Entry) bool { return others.Add(row.Key, row.Value) }) != nil {
		return b.rows, false
	}
	var previous []byte
	for row := range others.Sorted() {
		if bytes.Equal(previous, row.Key) || !b.out.Add(row.Key, row.Value) {
			return b.rows, false
		}
		previous = row.Key
	}
	b.out.Finish()
	return b.rows, true
}

// Elements implements [value.Type]. The first word names the kind of each part of the stream.
func (Type) Elements(entries *seq.Seq) iter.Seq[[][]byte] {
	s := stream.Read(entries)
	return func(yield func([][]byte) bool) {
		more := true
		add := func(pattern string, values ...any) { more = more && yield(resp.Words(pattern, values...)) }
		add("head last-id ? max-deleted-id ? entries-added ?", s.Last, s.MaxDeleted, s.Added)
		for _, e := range s.Entries {
			add("entry ? ?", e.ID, slices.Collect(e.Fields.All()))
		}
		for _, g := range s.Groups {
			add("group ? last-id ? entries-read ?", g.Name, g.Last, g.Read)
			for _, c := range g.Consumers {
				add("consumer ? ? seen ?", g.Name, c.Name, c.Seen)
			}
			for _, p := range g.Pending {
				add("pending ? ? ? delivered ? deliveries ?", g.Name, p.Consumer, p.ID, p.Delivered, p.Deliveries)
			}
		}
		if w := s.Window; w != (stream.Window{}) {
			add("producers idmp-duration ? idmp-maxsize ? iids-added ? iids-duplicates ?", w.Duration, w.Messages, w.Added, w.Duplicates)
		}
		for _, m := range s.Messages {
			add("message ? ? ?", m.Producer, m.IID, m.ID)
		}
	}
}

// Encoding implements [value.Type].
func (Type) Encoding(keyspace.Item, value.EncodingRules) string {
	return "stream"
}
