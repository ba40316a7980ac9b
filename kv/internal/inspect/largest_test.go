package inspect

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/internal/state/census"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/work"
	"diskv/shard"
)

func newSpace() *keyspace.Space {
	s := keyspace.NewSpace()
	s.Budget = new(work.Budget)
	return &s
}

func put(s *keyspace.Space, it keyspace.Item) {
	s.Put(&s.DBs[0], shard.Of(it.Key()), it)
	s.ForgetChanges()
}

func stringItem(key, value string, expiry int64) keyspace.Item {
	return keyspace.NewItem(keyspace.TypeString, []byte(key), []byte(value), expiry)
}

func listItem(key string, elements ...string) keyspace.Item {
	var entries []seq.Entry
	for _, e := range elements {
		entries = append(entries, seq.Entry{Key: []byte(e)})
	}
	return keyspace.NewCollection(keyspace.TypeList, []byte(key), new(seq.Seq).Splice(0, 0, entries...), 0)
}

func TestTheDescriptionOfAQueueHasItsBacklog(t *testing.T) {
	s := newSpace()
	put(s, listItem("jobs", "a", "b"))
	jobs := DescribeKey(s, 0, []byte("jobs"))
	require.True(t, jobs.Queue)
	require.EqualValues(t, 2, jobs.Backlog)
	require.Equal(t, census.Key{DB: 1, Name: []byte("jobs")}, DescribeKey(s, 1, []byte("jobs")))
}

func TestSearchFindsTheLargestKeysBesideWrites(t *testing.T) {
	s, random := newSpace(), rand.New(rand.NewPCG(1, 2))
	var want []KeySize
	for i, n := range random.Perm(600) {
		key, value := fmt.Sprintf("{%02d}%03d", i%40, i), strings.Repeat("v", 100*n)
		it := listItem(key, value)
		if i%2 == 0 {
			it = stringItem(key, value, 1_000_000)
		}
		put(s, it)
		want = append(want, KeySize{Key: key, Type: it.Kind().String(), Bytes: it.Memory()})
	}
	slices.SortFunc(want, func(a, b KeySize) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for _, effort := range []int{1, 2, 7, 10_000} {
		search, steps := KeySearch{Wanted: 10}, 0
		for ; !SearchKeys(s, &search, effort); steps++ {
			small := stringItem(fmt.Sprintf("{%02d}small", random.IntN(40)), "1", 0)
			if steps%2 == 0 {
				put(s, small)
			} else {
				s.Remove(&s.DBs[0], shard.Of(small.Key()), small.Key())
				s.ForgetChanges()
			}
		}
		require.Equal(t, want[:10], search.Largest, effort)
		require.GreaterOrEqual(t, steps, 300/effort)
	}
}

func BenchmarkSearchKeys(b *testing.B) {
	s := newSpace()
	for i := range 1_000_000 {
		put(s, stringItem(fmt.Sprint("key:", i), "value", 0))
	}
	search := KeySearch{Wanted: 10}
	for b.Loop() {
		if SearchKeys(s, &search, 512) {
			search = KeySearch{Wanted: 10}
		}
	}
}

func BenchmarkCensus(b *testing.B) {
	s := newSpace()
	for i := range 1_000_000 {
		put(s, stringItem(fmt.Sprint("user:", i, ":cart"), "value", 0))
	}
	search := KeySearch{Wanted: 10, Census: new(census.Census)}
	for b.Loop() {
		if SearchKeys(s, &search, 512) {
			search = KeySearch{Wanted: 10, Census: new(census.Census)}
		}
	}
}
