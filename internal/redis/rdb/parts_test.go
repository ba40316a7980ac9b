package rdb

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/stream"
	"diskv/internal/release"
)

// decodeParts joins the parts of a payload, and counts them.
func decodeParts(payload []byte, budget allowance) (v Value, parts int, err error) {
	var entries []stream.Entry
	take := func(part Value) bool {
		parts++
		if v.Dates != nil || part.Dates != nil {
			v.Dates = append(v.Dates, make([]int64, len(v.Strings)/2-len(v.Dates))...)
			v.Dates = append(append(v.Dates, part.Dates...), make([]int64, len(part.Strings)/2-len(part.Dates))...)
		}
		v.Strings, v.Scores = append(v.Strings, part.Strings...), append(v.Scores, part.Scores...)
		if part.Stream != nil {
			entries = append(entries, part.Stream.Entries...)
		}
		return true
	}
	rest, err := DecodeInParts(payload, release.Current, &budget, take)
	take(rest)
	v.Kind, v.Stream = rest.Kind, rest.Stream
	if v.Stream != nil {
		v.Stream.Entries = entries
	}
	return v, parts, err
}

func numerals(n int) (all [][]byte) {
	for i := range n {
		all = append(all, fmt.Append(nil, i))
	}
	return all
}

func TestPartsAddUpToTheWhole(t *testing.T) {
	const n = 2*partStrings + 2
	var packer listpackWriter
	packer.begin()
	packer.strings(numerals(n), 1)
	listpack := appendString(nil, packer.finish())
	intset := binary.LittleEndian.AppendUint32([]byte{2, 0, 0, 0}, n)
	entries := sampleStream()
	entries.Entries, entries.Added = nil, n
	for i := range uint64(n) {
		intset = binary.LittleEndian.AppendUint16(intset, uint16(i))
		entries.Entries = append(entries.Entries, stream.Entry{ID: id(1, i), Fields: stream.NewFields(words("f v"))})
	}
	long := make([]byte, partBytes)
	for name, payload := range map[string][]byte{
		"list":          (&Value{Kind: KindList, Strings: numerals(2 * partStrings)}).Encode(),
		"long elements": (&Value{Kind: KindList, Strings: [][]byte{long, long}}).Encode(),
		"hash":          (&Value{Kind: KindHash, Strings: numerals(n)}).Encode(),
		"sorted set":    (&Value{Kind: KindZSet, Strings: numerals(n), Scores: make([]float64, n)}).Encode(),
		"stream":        (&Value{Kind: KindStream, Stream: entries}).Encode(),
		"intset":        Seal(appendString([]byte{setIntset}, intset)),
		"packed list":   Seal(slices.Concat([]byte{listListpacks, 1, 2}, listpack)),
		"packed hash":   Seal(slices.Concat([]byte{hashListpack}, listpack)),
		"packed scores": Seal(slices.Concat([]byte{zsetListpack}, listpack)),
	} {
		whole, err := decode(payload, 1<<30)
		require.NoError(t, err, name)
		joined, parts, err := decodeParts(payload, 1<<30)
		require.NoError(t, err, name)
		require.Equal(t, 3, parts, name)
		require.Equal(t, whole, joined, name)

		_, err = DecodeInParts(payload, release.Current, new(allowance(1<<30)), func(Value) bool { return false })
		require.ErrorIs(t, err, ErrFormat, name)
	}
}

func TestNoPartHasNaN(t *testing.T) {
	v := Value{Kind: KindZSet, Strings: numerals(partStrings + 1), Scores: make([]float64, partStrings+1)}
	v.Scores[5] = math.NaN()
	joined, _, err := decodeParts(v.Encode(), 1<<30)
	require.ErrorIs(t, err, ErrFormat)
	require.Empty(t, joined.Scores)
}

func TestWriterEqualsEncode(t *testing.T) {
	v := Value{Kind: KindZSet, Strings: append(numerals(20_000), make([]byte, 3*stepBytes), nil)}
	v.Scores = make([]float64, len(v.Strings))
	write := func(w *Writer) {
		w.Count(len(v.Strings))
		for i, s := range v.Strings {
			w.String(s)
			w.Score(v.Scores[i])
		}
	}
	var payload []byte
	Write(KindZSet, write, func(piece []byte) {
		require.LessOrEqual(t, len(piece), stepBytes+64)
		payload = append(payload, piece...)
	})
	require.Equal(t, v.Encode(), payload)
	require.Len(t, payload, Size(write))
}
