package kv

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/seq"
)

func collectionFrom(kind Type, form uint8, entries ...seq.Entry) *Collection {
	return &Collection{kind, (&seq.Seq{Form: form}).Splice(0, 0, entries...)}
}

func TestCheckFindsInconsistentCollections(t *testing.T) {
	name := func(s string) seq.Entry { return seq.Entry{Key: []byte(s)} }
	rank := func(member string, score float64) seq.Entry {
		return seq.Entry{Key: scored{[]byte(member), score}.rankKey()}
	}
	for _, c := range []struct {
		value *Collection
		want  string
	}{
		{collectionFrom(TypeList, hashedForm, name("a")), "unknown form"},
		{collectionFrom(TypeList, 0, seq.Entry{Value: []byte("v")}), "has a value"},
		{collectionFrom(TypeHash, smallForm, name("a"), name("b"), name("a")), "repeats"},
		{collectionFrom(TypeHash, hashedForm, name("field")), "wrong hash"},
		{collectionFrom(TypeSet, smallForm, name("10"), name("9")), "out of order"},
		{collectionFrom(TypeZSet, smallForm, rank("a", 2), rank("b", 1)), "out of order"},
		{collectionFrom(TypeZSet, smallForm, rank("a", 1), rank("a", 2)), "repeats"},
		{collectionFrom(TypeZSet, smallForm, rank("a", math.NaN())), "invalid score"},
		{collectionFrom(TypeZSet, hashedForm, indexEntry(rank("a", 1)), rank("a", 2)), "disagrees"},
		{collectionFrom(TypeZSet, hashedForm, indexEntry(rank("a", 1)), rank("a", 1), rank("b", 1)), "disagrees"},
		{collectionFrom(TypeStream, 0, name("a")), "row 0"},
	} {
		require.ErrorContains(t, c.value.Check(), c.want)
	}
}

func FuzzCheckedCollectionsHaveElements(f *testing.F) {
	rank := seq.Entry{Key: scored{[]byte("a"), 1}.rankKey()}
	f.Add(uint8(hashedForm), rank.Append(indexEntry(rank).Append(nil)))
	f.Fuzz(func(t *testing.T, form uint8, b []byte) {
		entries, _ := seq.Decode(b, 1000)
		for kind := TypeHash; kind <= TypeZSet; kind++ {
			if v := collectionFrom(kind, form, entries...); v.Check() == nil {
				for element := range v.Elements() {
					require.NotEmpty(t, element)
				}
			}
		}
	})
}
