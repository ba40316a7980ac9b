package inspect

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/keyspace"
)

func collectionFrom(kind keyspace.Type, form uint8, entries ...seq.Entry) *Collection {
	return &Collection{Kind: kind, Entries: (&seq.Seq{Form: form}).Splice(0, 0, entries...)}
}

func TestCheckFindsInconsistentCollections(t *testing.T) {
	name := func(s string) seq.Entry { return seq.Entry{Key: []byte(s)} }
	rank := func(member string, score float64) seq.Entry {
		return seq.Entry{Key: draft.Scored{Member: []byte(member), Score: score}.RankKey()}
	}
	for _, c := range []struct {
		value *Collection
		want  string
	}{
		{collectionFrom(keyspace.TypeList, draft.HashedForm, name("a")), "unknown form"},
		{collectionFrom(keyspace.TypeList, 0, seq.Entry{Value: []byte("v")}), "has a value"},
		{collectionFrom(keyspace.TypeHash, draft.SmallForm, name("a"), name("b"), name("a")), "repeats"},
		{collectionFrom(keyspace.TypeHash, draft.HashedForm, name("field")), "wrong hash"},
		{collectionFrom(keyspace.TypeHash, draft.ListedForm, name("a")), "unknown form"},
		{collectionFrom(keyspace.TypeSet, draft.ListedForm, name("b"), name("a"), name("b")), "repeats"},
		{collectionFrom(keyspace.TypeSet, draft.SmallForm, name("10"), name("9")), "out of order"},
		{collectionFrom(keyspace.TypeZSet, draft.SmallForm, rank("a", 2), rank("b", 1)), "out of order"},
		{collectionFrom(keyspace.TypeZSet, draft.SmallForm, rank("a", 1), rank("a", 2)), "repeats"},
		{collectionFrom(keyspace.TypeZSet, draft.SmallForm, rank("a", math.NaN())), "invalid score"},
		{collectionFrom(keyspace.TypeZSet, draft.HashedForm, draft.IndexEntry(rank("a", 1)), rank("a", 2)), "disagrees"},
		{collectionFrom(keyspace.TypeZSet, draft.HashedForm, draft.IndexEntry(rank("a", 1)), rank("a", 1), rank("b", 1)), "disagrees"},
		{collectionFrom(keyspace.TypeStream, 0, name("a")), "row 0"},
	} {
		require.ErrorContains(t, c.value.Check(), c.want)
	}
}

func FuzzCheckedCollectionsHaveElements(f *testing.F) {
	rank := seq.Entry{Key: draft.Scored{Member: []byte("a"), Score: 1}.RankKey()}
	f.Add(uint8(draft.HashedForm), rank.Append(draft.IndexEntry(rank).Append(nil)))
	f.Fuzz(func(t *testing.T, form uint8, b []byte) {
		entries, _ := seq.Decode(b, 1000)
		for kind := keyspace.TypeHash; kind <= keyspace.TypeZSet; kind++ {
			if v := collectionFrom(kind, form, entries...); v.Check() == nil {
				for element := range v.Elements() {
					require.NotEmpty(t, element)
				}
			}
		}
	})
}
