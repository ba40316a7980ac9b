package rdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"diskv/internal/data/stream"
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

// Stream writes the value of a stream in the encoding of [Dialect.StreamKind]. It reads the entries
// twice, and takes the head and the groups from rest. It reports its effort on the groups to pace,
// and stops if that returns false.
func (w *Writer) Stream(kind Kind, entries iter.Seq[stream.Entry], rest *stream.Content, pace func(effort int) bool) {
	var first stream.ID
	nodes, length := 0, 0
	for node := range nodesOf(entries) {
		if nodes == 0 {
			first = node[0].ID
		}
		nodes, length = nodes+1, length+len(node)
	}
	w.Count(nodes)
	packer := listpackWriter{short: w.reader.HasShortBackSizes()}
	for node := range nodesOf(entries) {
		w.buffer = appendRawID(appendCount(w.buffer, idSize), node[0].ID)
		w.String(packer.node(node))
	}
	if packer.short && packer.disputed {
		w.leastVersion = dialectVersions[w.reader]
	}
	w.Count(length)
	w.buffer = appendNumbers(w.buffer, rest.Last.Millis, rest.Last.Seq)
	if kind != streamRedis5 {
		w.buffer = appendNumbers(w.buffer, first.Millis, first.Seq, rest.MaxDeleted.Millis, rest.MaxDeleted.Seq, uint64(rest.Added))
	}
	w.Count(len(rest.Groups))
	for i := 0; i < len(rest.Groups) && pace(workRecord); i++ {
		w.group(kind, &rest.Groups[i], pace)
	}
	if kind == streamRedis86 {
		w.producers(rest, pace)
	}
}

// nodesOf divides entries into nodes of Redis' usual size. It reuses the yielded slice.
func nodesOf(entries iter.Seq[stream.Entry]) iter.Seq[[]stream.Entry] {
	return func(yield func([]stream.Entry) bool) {
		var node []stream.Entry
		size := 0
		for e := range entries {
			node, size = append(node, e), size+16+len(e.Fields)+2*e.Fields.Len()
			if len(node) < nodeEntries && size < nodeBytes {
				continue
			}
			if !yield(node) {
				return
			}
			node, size = node[:0], 0
		}
		if len(node) > 0 {
			yield(node)
		}
	}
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
		pairs = pairsOf(pairs, e)
		if sameFields(pairs, head) {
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

func (w *Writer) group(kind Kind, g *stream.GroupContent, pace func(effort int) bool) {
	w.String(g.Name)
	w.buffer = appendNumbers(w.buffer, g.Last.Millis, g.Last.Seq)
	if kind != streamRedis5 {
		w.buffer = appendNumbers(w.buffer, uint64(g.Read))
	}
	w.Count(len(g.Pending))
	owned := make(map[string][]byte)
	for _, p := range g.Pending {
		if !pace(workElement + len(p.Consumer)) {
			return
		}
		w.buffer = binary.LittleEndian.AppendUint64(appendRawID(w.buffer, p.ID), uint64(p.Delivered))
		w.buffer = appendNumbers(w.buffer, uint64(p.Deliveries))
		w.flushIfFull()
		owned[string(p.Consumer)] = appendRawID(owned[string(p.Consumer)], p.ID)
	}
	w.Count(len(g.Consumers))
	for _, c := range g.Consumers {
		if !pace(workElement + len(c.Name)) {
			return
		}
		ids := owned[string(c.Name)]
		w.String(c.Name)
		w.buffer = binary.LittleEndian.AppendUint64(w.buffer, uint64(c.Seen))
		if kind >= streamRedis72 {
			w.buffer = binary.LittleEndian.AppendUint64(w.buffer, uint64(cmp.Or(c.Active, c.Seen)))
		}
		w.Count(len(ids) / idSize)
		w.Bytes(ids)
	}
}
