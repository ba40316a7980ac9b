package stream

import (
	"math"

	"diskv/internal/data/seq"
)

// Unknown is the value of a counter that deletions have made uncertain.
const Unknown = -1

// Increment adds 1 to a counter, unless a client has set it to the largest value.
func Increment(n int64) int64 { return min(n, math.MaxInt64-1) + 1 }

// Extent has the facts from which Redis derives the counters of consumer groups.
type Extent struct {
	Head
	Length int64
	First  ID // zero without entries
	// Revised selects the rules of Valkey 9.1. Those of Redis 7.0 miscount after some deletions.
	Revised bool
	// SkipsTrimmed leaves trimmed entries out of the lag, as Valkey 9.2 and Redis 8 do.
	SkipsTrimmed bool
}

// deletedFrom reports whether the entries from an ID on may have a gap.
func (x Extent) deletedFrom(id ID) bool {
	if x.Revised {
		return x.Length > 0 && x.MaxDeleted != ID{} && !x.MaxDeleted.Less(id)
	}
	return x.Length > 0 && !x.MaxDeleted.Less(x.First) && !x.MaxDeleted.Less(id)
}

// addedUpTo returns the number of entries ever added up to an ID, or Unknown.
func (x Extent) addedUpTo(id ID) int64 {
	switch {
	case x.Added == 0, id == x.Last, x.Length == 0 && id.Less(x.Last):
		return x.Added
	case x.First.Less(id), x.deletedFrom(x.First), x.Revised && id != ID{} && id.Less(x.MaxDeleted):
		return Unknown
	case id == x.First:
		return x.Added - x.Length + 1
	}
	return x.Added - x.Length
}

// Advance moves a group to its next entry.
func (x Extent) Advance(g *Group, id ID) {
	gap := x.deletedFrom(id)
	if x.Revised {
		gap = g.Last.Less(x.First) || x.deletedFrom(g.Last)
	}
	g.Last = id
	if g.Read == Unknown || gap {
		g.Read = x.addedUpTo(id)
	} else {
		g.Read = Increment(g.Read)
	}
}

// Lag returns the number of entries that a group has not received.
func (x Extent) Lag(g Group) (lag int64, known bool) {
	switch {
	case g.Read == Unknown || x.Added == 0 || x.deletedFrom(g.Last):
		g.Read = x.addedUpTo(g.Last)
	case x.SkipsTrimmed && (x.Length == 0 || g.Last.Less(x.First)):
		return x.Length, true
	}
	return x.Added - g.Read, g.Read != Unknown
}

// HasOwnCounters reports whether a stream has counters that do not follow from its entries. A reader of the
// format of Redis 5 and 6 can only estimate them.
func HasOwnCounters(rows *seq.Seq) bool {
	length, head, _ := rows.Search(HeadKey)
	x := Extent{Head: ReadHead(head), Length: int64(length)}
	if x.Added != x.Length || x.MaxDeleted != (ID{}) {
		return true
	}
	if length > 0 {
		x.First = Entries.ID(rows.At(0).Key)
	}
	end, _, _ := rows.Search(Groups.End())
	for _, row := range rows.Forward(length+1, end) {
		if g := ReadGroup(row); g.Read != Unknown && g.Read != x.addedUpTo(g.Last) {
			return true
		}
	}
	return false
}

// Backlog returns the number of entries, and the most that a consumer group has not received. Without a group, that is all of them.
// It looks only at the first groups, so that its time is bounded.
func Backlog(rows *seq.Seq) (length, backlog int64) {
	const mostGroups = 256
	entries, _, _ := rows.Search(HeadKey)
	end, _, _ := rows.Search(Groups.End())
	if end <= entries+1 {
		return int64(entries), int64(entries)
	}
	leastReceived := entries
	for _, row := range rows.Forward(entries+1, min(end, entries+1+mostGroups)) {
		received, _, found := rows.Search(Entries.Key(ReadGroup(row).Last))
		if found {
			received++
		}
		leastReceived = min(leastReceived, received)
	}
	return int64(entries), int64(entries - leastReceived)
}
