package family

import (
	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/internal/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
)

// maxCompact bounds the entries that OBJECT ENCODING reads. A longer collection never counts
// as compact, whatever the settings.
const maxCompact = 1 << 16

// objectEncoding implements OBJECT ENCODING key.
func objectEncoding(c *command.Call) {
	describeObject(c, func(it keyspace.Item) {
		if c.Spend(2 * work.Step * min(it.Count(), maxCompact)) {
			c.Out = resp.AppendBulkString(c.Out, EncodingOf(c.Settings, c.Level, it, c.Logged))
		}
	})
}

// EncodingOf names the encoding that Valkey 9.1, or at feature level 0.1 Redis 7.0, would choose
// when it loads the value. For a logged command the name follows from the state alone.
func EncodingOf(all *command.Settings, level release.Level, it keyspace.Item, logged bool) string {
	second := level >= release.Second
	if it.HasDates() {
		return "hashtable"
	}
	switch it.Kind() {
	case keyspace.TypeString:
		return stringEncoding(it, second, logged)
	case keyspace.TypeList:
		if second && fitsOneNode(all.ListSize, it.Entries()) {
			return "listpack"
		}
		return "quicklist"
	case keyspace.TypeStream:
		return "stream"
	case keyspace.TypeZSet:
		return sortedSetEncoding(all, it.Entries())
	default:
		return dictionaryEncoding(all, second, &draft.Dictionary{Collection: draft.Collection{Kind: it.Kind(), Entries: it.Entries()}})
	}
}

func stringEncoding(it keyspace.Item, second, logged bool) string {
	longest := embeddedString
	if second {
		longest = embeddedRoom(it)
	}
	switch _, number := resp.ParseInt(it.Flat()); {
	case it.Edited() && !logged:
		return "raw"
	case number:
		return "int"
	case it.ValueLen() > longest:
		return "raw"
	}
	return "embstr"
}

// embeddedRoom returns the bytes of a value that Valkey keeps in one block with its key and expiry.
func embeddedRoom(it keyspace.Item) int {
	const block, heads, shortKey = 128, 15, 32
	room := block - heads - len(it.Key())
	if len(it.Key()) >= shortKey {
		room -= 2
	}
	if it.Expiry() != 0 {
		room -= 8
	}
	return room
}

// fitsOneNode reports whether a list is within list-max-listpack-size: a number of elements, or
// from -1 to -5 a size of 4 to 64 KiB.
func fitsOneNode(setting int64, elements seq.Seq) bool {
	const head, perElement = 7, 2 // bytes
	count, room := max(setting, 1), 8<<10-head
	if setting < 0 {
		count, room = maxCompact, 2<<10<<min(-setting, 5)-head
	}
	return allCompact(elements, elements.Len(), count, func(e seq.Entry) bool {
		room -= len(e.Key) + perElement
		return room >= 0
	})
}

func dictionaryEncoding(all *command.Settings, second bool, d *draft.Dictionary) string {
	brief := func(e seq.Entry) bool { return int64(max(len(d.Name(e)), len(e.Value))) <= all.HashValue }
	shortMember := func(e seq.Entry) bool { return int64(len(d.Name(e))) <= all.SetValue }
	integer := func(e seq.Entry) bool { _, ok := resp.ParseInt(d.Name(e)); return ok }
	switch {
	case d.Kind == keyspace.TypeHash && allCompact(d.Entries, d.Len(), all.HashEntries, brief):
		return "listpack"
	case d.Kind == keyspace.TypeSet && allCompact(d.Entries, d.Len(), all.IntsetEntries, integer):
		return "intset"
	case d.Kind == keyspace.TypeSet && second && allCompact(d.Entries, d.Len(), all.SetEntries, shortMember):
		return "listpack"
	}
	return "hashtable"
}

func sortedSetEncoding(all *command.Settings, entries seq.Seq) string {
	brief := func(e seq.Entry) bool { return int64(len(draft.ScoredOf(e).Member)) <= all.ZsetValue }
	if allCompact(entries, entries.Len()-draft.FirstRank(&entries), all.ZsetEntries, brief) {
		return "listpack"
	}
	return "skiplist"
}

// allCompact reports whether n is within a limit, and the first n entries fit.
func allCompact(entries seq.Seq, n int, limit int64, fits func(seq.Entry) bool) bool {
	if int64(n) > min(limit, maxCompact) {
		return false
	}
	for _, e := range entries.Forward(0, n) {
		if !fits(e) {
			return false
		}
	}
	return true
}
