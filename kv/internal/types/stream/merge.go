package stream

import (
	"diskv/internal/data/seq"
	"diskv/internal/data/stream"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/value"
)

var _ value.Merger = Type{}

// mergedRuns is the most runs of neighbouring entries that one merge moves. It belongs to the log format.
const mergedRuns = 64

// Length implements [value.Merger].
func (Type) Length(v *draft.Collection) int { return asStream(v).length }

// asStream returns a copy of an opened collection as a stream.
func asStream(v *draft.Collection) *streamDraft {
	length, head, _ := v.Search(stream.HeadKey)
	return &streamDraft{Collection: *v, head: stream.ReadHead(head), length: length, storedBytes: v.Entries.Bytes()}
}

// Merge implements [value.Merger]. Entries arrive under their IDs, the oldest first, unless the ID is taken. The consumer
// groups follow the last entry.
func (Type) Merge(to, from *draft.Collection, _ bool) (rest int) {
	s, source := asStream(to), asStream(from)
	moved := 0
	for run := 0; run < mergedRuns && moved < source.length && s.C.Going(); run++ {
		moved = s.adoptRun(source, moved)
	}
	if s.head.Last.Less(source.head.Last) {
		s.head.Last = source.head.Last
	}
	if int64(s.length) > s.head.Added {
		s.head.Added = int64(s.length)
		s.forgetReadCounts()
	}
	s.putHead()
	if moved == source.length {
		s.adoptGroups(source)
	}
	s.Save("xadd")
	from.Splice(0, moved)
	return source.length - moved
}

// adoptRun inserts the entries of a source from an index on that precede the same own entry. It returns the next index.
func (s *streamDraft) adoptRun(source *streamDraft, first int) (next int) {
	at, _, taken := s.Search(source.At(first).Key)
	if taken {
		return first + 1
	}
	next = source.length
	if at < s.length {
		next, _, _ = source.Search(s.At(at).Key)
	}
	s.Adopt(at, &source.Collection, first, next)
	s.length += next - first
	return next
}

// forgetReadCounts marks the counters of all groups as unknown, because they do not include entries that arrive late.
func (s *streamDraft) forgetReadCounts() {
	groups := s.table(stream.Groups)
	for _, row := range s.Forward(groups.from, groups.to) {
		g := stream.ReadGroup(row)
		g.Read = stream.Unknown
		s.putRow(g.Row())
	}
}

// adoptGroups inserts the groups of the source, with their consumers and pending entries.
func (s *streamDraft) adoptGroups(source *streamDraft) {
	groups := source.table(stream.Groups)
	for _, row := range source.Forward(groups.from, groups.to) {
		g := stream.ReadGroup(row)
		if !s.takesGroup(g) {
			continue
		}
		g.Read = stream.Unknown
		s.putRow(g.Row())
		for _, table := range []stream.Prefix{stream.Consumers(g.Name), stream.PendingIn(g.Name), stream.OwnedIn(g.Name)} {
			s.adoptTable(source, table)
		}
	}
}

// takesGroup reports whether the stream lacks a group of the source, or has an unused one of that name. A worker that gets
// NOGROUP creates its group again, and would otherwise get all entries that it has acknowledged.
func (s *streamDraft) takesGroup(g stream.Group) bool {
	key := stream.Groups.Named(g.Name)
	_, value, taken := s.Search(key)
	if !taken {
		return true
	}
	pending := s.table(stream.PendingIn(g.Name))
	return pending.from == pending.to && stream.ReadGroup(seq.Entry{Key: key, Value: value}).Last.Less(g.Last)
}

// adoptTable inserts the rows that only the source has in a table.
func (s *streamDraft) adoptTable(source *streamDraft, table stream.Prefix) {
	own, rows := s.table(table), source.table(table)
	if own.from == own.to {
		s.Adopt(own.from, &source.Collection, rows.from, rows.to)
		return
	}
	for _, row := range source.Forward(rows.from, rows.to) {
		if _, _, taken := s.Search(row.Key); !taken {
			s.putRow(row)
		}
	}
}
