package kv

import (
	"diskv/internal/resp"
	"diskv/internal/seq"
)

// maxCompact bounds the entries that OBJECT ENCODING reads. A longer collection never counts
// as compact, whatever the settings.
const maxCompact = 1 << 16

// objectEncoding implements OBJECT ENCODING key.
func objectEncoding(c *call) {
	c.object(func(it item) {
		if c.spend(2 * workStep * min(it.count(), maxCompact)) {
			c.out = resp.AppendBulkString(c.out, c.s.encodingOf(it, c.logged))
		}
	})
}

// encodingOf names the encoding that Redis would choose when it loads the value. For a logged
// command the name follows from the state alone.
func (all *groupSettings) encodingOf(it item, logged bool) string {
	switch it.kind() {
	case TypeString:
		return stringEncoding(it, logged)
	case TypeList:
		return "quicklist"
	case TypeStream:
		return "stream"
	case TypeZSet:
		return all.sortedSetEncoding(it.entries())
	default:
		return all.dictionaryEncoding(&dictionary{collection{kind: it.kind(), entries: it.entries()}})
	}
}

func stringEncoding(it item, logged bool) string {
	if it.edited() && !logged || it.valueLen() > embeddedString {
		return "raw"
	}
	if _, number := resp.ParseInt(it.flat()); number {
		return "int"
	}
	return "embstr"
}

func (all *groupSettings) dictionaryEncoding(d *dictionary) string {
	brief := func(e seq.Entry) bool { return int64(max(len(d.name(e)), len(e.Value))) <= all.hashValue }
	integer := func(e seq.Entry) bool { _, ok := resp.ParseInt(d.name(e)); return ok }
	switch {
	case d.kind == TypeHash && allCompact(d.entries, d.len(), all.hashEntries, brief):
		return "listpack"
	case d.kind == TypeSet && allCompact(d.entries, d.len(), all.intsetEntries, integer):
		return "intset"
	}
	return "hashtable"
}

func (all *groupSettings) sortedSetEncoding(entries seq.Seq) string {
	brief := func(e seq.Entry) bool { return int64(len(scoredOf(e).member)) <= all.zsetValue }
	if allCompact(entries, entries.Len()-firstRank(&entries), all.zsetEntries, brief) {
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
