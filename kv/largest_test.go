package kv

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/census"
)

func TestSearchFindsTheLargestKeysBesideWrites(t *testing.T) {
	s, random := New(), rand.New(rand.NewPCG(1, 2))
	for i, n := range random.Perm(600) {
		key, value := fmt.Sprintf("{%02d}%03d", i%40, i), strings.Repeat("v", 100*n)
		if i%2 == 0 {
			executeLine(s, "SET", key, value, "EX", "1000")
		} else {
			executeLine(s, "RPUSH", key, value)
		}
	}
	var want []KeySize
	for key, it := range itemsOf(s) {
		want = append(want, KeySize{Key: key, Type: it.Kind().String(), Bytes: it.Memory()})
	}
	slices.SortFunc(want, func(a, b KeySize) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for _, effort := range []int{1, 2, 7, 10_000} {
		search, steps := KeySearch{Wanted: 10}, 0
		for ; !s.SearchKeys(&search, effort); steps++ {
			executeLine(s, []string{"INCR", "DEL"}[steps%2], fmt.Sprintf("{%02d}small", random.IntN(40)))
		}
		require.Equal(t, want[:10], search.Largest, effort)
		require.GreaterOrEqual(t, steps, 300/effort)
	}
}

func BenchmarkSearchKeys(b *testing.B) {
	s := New()
	for i := range 1_000_000 {
		executeLine(s, "SET", fmt.Sprint("key:", i), "value")
	}
	search := KeySearch{Wanted: 10}
	for b.Loop() {
		if s.SearchKeys(&search, 512) {
			search = KeySearch{Wanted: 10}
		}
	}
}

func BenchmarkCensus(b *testing.B) {
	s := New()
	for i := range 1_000_000 {
		executeLine(s, "SET", fmt.Sprint("user:", i, ":cart"), "value")
	}
	search := KeySearch{Wanted: 10, Census: new(census.Census)}
	for b.Loop() {
		if s.SearchKeys(&search, 512) {
			search = KeySearch{Wanted: 10, Census: new(census.Census)}
		}
	}
}
