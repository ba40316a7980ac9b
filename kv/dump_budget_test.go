package kv

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
)

var dumpAttacks = typeAttacks{
	stock: func(do func([][]byte)) {
		do(append(words("RESTORE {a}restored 0")(), pendingStream(1, 15_000)))
	},
	costliest: attackTable{
		"dump": {words("{a}v"), words("{a}hash"), words("{a}restored")},
		"restore": {
			restoring(func() []byte { return (&rdb.Value{Kind: rdb.KindSet, Strings: distinct(50_000)()}).Encode() }),
			restoring(func() []byte { return listpackBomb("\x12\x01\x02", "\x01\x01", 100_000) }),
			restoring(func() []byte { return listpackBomb("\x11", "\x865e-324\x07", 1001) }),
			restoring(func() []byte { return pendingStream(1, 15_000) }),
		},
		"restore-asking": {restoring(func() []byte { return pendingStream(1<<20, 10_000) })},
	},
}

func restoring(payload func() []byte) func() [][]byte {
	return func() [][]byte { return append(words("{a}x 0")(), payload(), []byte("REPLACE")) }
}

// listpackBomb returns a compressed listpack in which each of n tokens repeats an element
// for 264 bytes.
func listpackBomb(head, element string, n int) []byte {
	size := uint32(6 + len(element) + 264*n + 1)
	lzf := slices.Concat(binary.LittleEndian.AppendUint32([]byte{byte(5 + len(element))}, size), []byte("\xff\xff"+element),
		bytes.Repeat([]byte{0xe0, 0xff, byte(len(element) - 1)}, n), []byte{0, 0xff})
	b := binary.BigEndian.AppendUint32([]byte(head+"\xc3\x80"), uint32(len(lzf)))
	return rdb.Seal(append(binary.BigEndian.AppendUint32(append(b, 0x80), size), lzf...))
}

// pendingStream returns a stream with n pending entries. Their rows repeat the group's name.
func pendingStream(nameBytes, n int) []byte {
	s := stream.Content{Last: stream.MaxID, Added: int64(n)}
	g := stream.GroupContent{Name: make([]byte, nameBytes), Consumers: []stream.Consumer{{}}}
	for i := range n {
		s.Entries = append(s.Entries, stream.Entry{ID: stream.ID{Millis: uint64(i + 1)}, Fields: stream.NewFields(pairs(1)())})
		g.Pending = append(g.Pending, stream.Pending{ID: stream.ID{Millis: uint64(i*104729%n + 1)}})
	}
	s.Groups = append(s.Groups, g)
	return (&rdb.Value{Kind: rdb.KindStream, Stream: &s}).Encode()
}
