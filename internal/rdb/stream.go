package rdb

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/stream"
)

const idSize = 16

func appendRawID(dst []byte, id stream.ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Millis), id.Seq)
}

// A node is a base ID and a listpack. The listpack has a head, and entries in one of two forms:
//
//	live entries, deleted entries, number of fields, fields, 0
//	flags, ID less the base (2), values of the head's fields, number of these elements
//	flags, ID less the base (2), number of fields, fields and values, number of these elements
const (
	flagDeleted    = 1
	flagHeadFields = 2

	nodeEntries = 100
	nodeBytes   = 4096
)

func appendStream(dst []byte, s *stream.Content) []byte {
	nodes, size := splitNodes(s.Entries)
	dst = appendCount(slices.Grow(dst, size), len(nodes))
	var w listpackWriter
	for _, entries := range nodes {
		dst = appendRawID(appendCount(dst, idSize), entries[0].ID)
		dst = appendString(dst, w.node(entries))
	}
	var first stream.ID
	if len(s.Entries) > 0 {
		first = s.Entries[0].ID
	}
	dst = appendCount(dst, len(s.Entries))
	dst = appendNumbers(dst, s.Last.Millis, s.Last.Seq, first.Millis, first.Seq, s.MaxDeleted.Millis, s.MaxDeleted.Seq, uint64(s.Added))
	dst = appendCount(dst, len(s.Groups))
	for i := range s.Groups {
		dst = appendGroup(dst, &s.Groups[i])
	}
	return dst
}

// splitNodes divides entries into nodes of Redis' usual size, and estimates their total size.
func splitNodes(entries []stream.Entry) (nodes [][]stream.Entry, total int) {
	for len(entries) > 0 {
		n, size := 0, 0
		for ; n < min(len(entries), nodeEntries) && size < nodeBytes; n++ {
			size += 16 + len(entries[n].Fields) + 2*entries[n].Fields.Len()
		}
		nodes, entries, total = append(nodes, entries[:n]), entries[n:], total+size+64
	}
	return nodes, total
}

func (w *listpackWriter) node(entries []stream.Entry) []byte {
	base, head := entries[0].ID, pairsOf(nil, entries[0])
	var pairs [][]byte
	w.begin()
	w.integers(int64(len(entries)), 0, int64(len(head)/2))
	w.strings(head, 2)
	w.integers(0)
	for _, e := range entries {
		before, millis, seq := w.count, int64(e.ID.Millis-base.Millis), int64(e.ID.Seq-base.Seq)
		if pairs = pairsOf(pairs, e); sameFields(pairs, head) {
			w.integers(flagHeadFields, millis, seq)
			w.strings(pairs[1:], 2)
		} else {
			w.integers(0, millis, seq, int64(len(pairs)/2))
			w.strings(pairs, 1)
		}
		w.integers(int64(w.count - before))
	}
	return w.finish()
}

// pairsOf returns the fields and values of an entry. It overwrites the buffer.
func pairsOf(buffer [][]byte, e stream.Entry) [][]byte {
	return slices.AppendSeq(slices.Grow(buffer[:0], e.Fields.Len()), e.Fields.All())
}

func sameFields(a, b [][]byte) bool {
	same := len(a) == len(b)
	for i := 0; same && i < len(a); i += 2 {
		same = bytes.Equal(a[i], b[i])
	}
	return same
}

func appendGroup(dst []byte, g *stream.GroupContent) []byte {
	dst = appendNumbers(appendString(dst, g.Name), g.Last.Millis, g.Last.Seq, uint64(g.Read))
	dst = appendCount(dst, len(g.Pending))
	owned := make(map[string][]byte)
	for _, p := range g.Pending {
		dst = binary.LittleEndian.AppendUint64(appendRawID(dst, p.ID), uint64(p.Delivered))
		dst = appendNumbers(dst, uint64(p.Deliveries))
		owned[string(p.Consumer)] = appendRawID(owned[string(p.Consumer)], p.ID)
	}
	dst = appendCount(dst, len(g.Consumers))
	for _, c := range g.Consumers {
		ids := owned[string(c.Name)]
		dst = binary.LittleEndian.AppendUint64(appendString(dst, c.Name), uint64(c.Seen))
		dst = append(appendCount(dst, len(ids)/idSize), ids...)
	}
	return dst
}
