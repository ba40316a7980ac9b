package seq

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func equal(a, b Entry) bool { return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) }

// checkNode checks the invariants of a subtree.
func checkNode(t *testing.T, n *node) (height, leaves int) {
	t.Helper()
	if n.children == nil {
		require.True(t, n.count == 1 || fitsLeaf(n.count, n.bytes))
		require.True(t, n.bytes == skip(n.leaf, 0, n.count) && n.bytes == len(n.leaf))
		return 1, 1
	}
	require.LessOrEqual(t, len(n.children), fanout)
	require.Same(t, &n.leaf[0], &n.children[0].node.leaf[0])
	count, size := 0, 0
	for _, c := range n.children {
		h, l := checkNode(t, c.node)
		require.True(t, c.count == c.node.count && (height == 0 || h == height))
		require.Equal(t, shortPrefix(c.node.firstKey()), c.prefix())
		height, leaves, count, size = h, leaves+l, count+c.count, size+c.node.bytes
	}
	require.Equal(t, []int{count, size}, []int{n.count, n.bytes})
	return height + 1, leaves
}

func TestEveryVersionEqualsASlice(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	var s Seq
	var model []Entry
	versions := map[*Seq][]Entry{}
	some := func() int { return rnd.IntN([]int{2, 2, 2, 2, 3, 50, 900}[rnd.IntN(7)]) }
	value := make([]byte, 1100)
	for step := range 1500 {
		from := []int{0, len(model), rnd.IntN(len(model) + 1)}[rnd.IntN(3)]
		to := min(from+some()*(1+step/500), len(model))
		add := make([]Entry, some())
		for i := range add {
			add[i] = Entry{fmt.Append(nil, step, i), value[:[]int{0, 0, 0, 9, 9, 9, 130, 1100}[rnd.IntN(8)]]}
		}
		s, model = s.Splice(from, to, add...), slices.Replace(model, from, to, add...)
		if s.Small() {
			s = Unpack(s.Pack(nil))
		}
		if step%100 == 0 {
			versions[new(s)] = slices.Clone(model)
		}
	}
	for s, model := range versions {
		checkNode(t, &s.root)
		require.Equal(t, len(model), s.Len())
		from, to := len(model)/7, len(model)-len(model)/9
		next := from
		for i, e := range s.Forward(from, to) {
			require.True(t, i == next && equal(e, model[i]) && equal(e, s.At(i)))
			next++
		}
		require.Equal(t, to, next)
		for i, e := range s.Backward(from, to) {
			next--
			require.True(t, i == next && equal(e, model[i]))
		}
		require.Equal(t, from, next)
	}
}

func TestSortedTreeShrinksWithItsContent(t *testing.T) {
	const n = 20_000
	key := func(i int) []byte { return fmt.Appendf(nil, "%08d", i*7919%n) }
	var s Seq
	for i := range n {
		at, _, found := s.Search(key(i))
		require.False(t, found)
		s = s.Splice(at, at, Entry{key(i), key(i)})
	}
	whole := s
	for i := range n - 200 {
		rank, value, _ := whole.Search(key(i))
		require.True(t, rank == i*7919%n && bytes.Equal(key(i), value))
		at, _, _ := s.Search(key(i))
		s = s.Splice(at, at+1)
	}
	height, leaves := checkNode(t, &s.root)
	require.Equal(t, 2, height)
	require.LessOrEqual(t, leaves, 8)
}

func FuzzDecode(f *testing.F) {
	f.Add(Entry{[]byte("key"), make([]byte, 200)}.Append([]byte{0, 0}))
	f.Add([]byte{0x80, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		if entries, ok := Decode(b, 100); ok {
			require.Equal(t, string(b), string(encode(nil, 0, nil, entries, nil)))
		}
	})
}

func BenchmarkReplaceAmongAMillion(b *testing.B) {
	entries := make([]Entry, 1<<20)
	for i := range entries {
		entries[i] = Entry{fmt.Appendf(nil, "%08d", i), make([]byte, 32)}
	}
	s := new(Seq).Splice(0, 0, entries...)
	for i := 0; b.Loop(); i++ {
		e := entries[i*104729%len(entries)]
		at, _, _ := s.Search(e.Key)
		s = s.Splice(at, at+1, e)
	}
}
