package family

import (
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
			c.Out = resp.AppendBulkString(c.Out, EncodingOf(c.Settings, it, c.Logged))
		}
	})
}

// EncodingOf names the encoding that Redis would choose when it loads the value. For a logged
// command the name follows from the state alone.
func EncodingOf(all *command.Settings, it keyspace.Item, logged bool) string {
	if it.HasDates() {
		return "hashtable"
	}
	switch it.Kind() {
	case keyspace.TypeString:
		return stringEncoding(it, logged)
	case keyspace.TypeList:
		return "quicklist"
	case keyspace.TypeStream:
		return "stream"
	case keyspace.TypeZSet:
		return sortedSetEncoding(all, it.Entries())
	default:
		return dictionaryEncoding(all, &draft.Dictionary{Collection: draft.Collection{Kind: it.Kind(), Entries: it.Entries()}})
	}
}

func stringEncoding(it keyspace.Item, logged bool) string {
	if it.Edited() && !logged || it.ValueLen() > embeddedString {
		return "raw"
	}
	if _, number := resp.ParseInt(it.Flat()); number {
		return "int"
	}
	return "embstr"
}

func dictionaryEncoding(all *command.Settings, d *draft.Dictionary) string {
	brief := func(e seq.Entry) bool { return int64(max(len(d.Name(e)), len(e.Value))) <= all.HashValue }
	integer := func(e seq.Entry) bool { _, ok := resp.ParseInt(d.Name(e)); return ok }
	switch {
	case d.Kind == keyspace.TypeHash && allCompact(d.Entries, d.Len(), all.HashEntries, brief):
		return "listpack"
	case d.Kind == keyspace.TypeSet && allCompact(d.Entries, d.Len(), all.IntsetEntries, integer):
		return "intset"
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
