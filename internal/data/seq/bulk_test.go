package seq

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func byKey(a, b Entry) int { return bytes.Compare(a.Key, b.Key) }

func always(int) bool { return true }

// requireEntries checks the invariants and the content of a sequence.
func requireEntries(t *testing.T, want []Entry, s Seq) {
	t.Helper()
	var got []Entry
	for c := s.Cursor(0, s.Len()); c.Valid(); c.Next() {
		got = append(got, c.Entry)
	}
	require.True(t, slices.EqualFunc(want, got, equal))
	checkNode(t, &s.root)
}

func someValue(rnd *rand.Rand) []byte {
	return bytes.Repeat([]byte{byte(rnd.Int())}, []int{0, 0, 0, 0, 9, 9, 130, 1100}[rnd.IntN(8)])
}

func TestBuilderEqualsSplice(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	var s Seq
	var model []Entry
	for step, n := range []int{0, 1, 70, 9000, 3, 0, 500, 6000} {
		at := rnd.IntN(len(model) + 1)
		b, add := s.Insert(at, nil), make([]Entry, n)
		for i := range add {
			add[i] = Entry{fmt.Append(nil, step, i), someValue(rnd)}
			b.Add(add[i].Key, add[i].Value)
		}
		s, model = b.Seq(), slices.Insert(model, at, add...)
		requireEntries(t, model, s)
	}
}

func TestMergeEqualsSingleEdits(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	var s Seq
	var previous []Entry
	model := map[string][]byte{}
	for step := range 60 {
		edits, span := make([]Entry, 1<<rnd.IntN(13)), 1<<rnd.IntN(14)
		first := rnd.IntN(1<<13 - span + 1)
		for i := range edits {
			edits[i] = Entry{fmt.Appendf(nil, "%05d", first+rnd.IntN(span)), someValue(rnd)}
		}
		slices.SortFunc(edits, byKey)
		actions := [][]Action{{Put}, {Put}, {Remove}, {Keep}, {Put, Keep, Remove}}[step%5]
		old, seen := s, 0
		s = s.Merge(edits, func(edit Entry, value []byte, found bool) ([]byte, Action) {
			want, exists := model[string(edit.Key)]
			if !equal(edit, edits[seen]) || found != exists || !bytes.Equal(want, value) {
				t.Fatalf("step %d: edit %d sees %v, %q", step, seen, found, value)
			}
			seen++
			action := actions[rnd.IntN(len(actions))]
			switch action {
			case Put:
				model[string(edit.Key)] = edit.Value
			case Remove:
				delete(model, string(edit.Key))
			}
			return edit.Value, action
		}, nil)
		require.Len(t, edits, seen)
		if step%10 == 2 {
			requireEntries(t, previous, old)
		}
		previous = nil
		for _, key := range slices.Sorted(maps.Keys(model)) {
			previous = append(previous, Entry{[]byte(key), model[key]})
		}
		requireEntries(t, previous, s)
	}
}

func TestMergeSharesLeavesAndKeepsThemFilled(t *testing.T) {
	entries := make([]Entry, 20_000)
	for i := range entries {
		entries[i].Key = fmt.Appendf(nil, "%08d", i)
	}
	s := new(Seq).Splice(0, 0, entries...)
	remove := func(Entry, []byte, bool) ([]byte, Action) { return nil, Remove }
	without := s.Merge(entries[:1], remove, nil)
	require.Same(t, &s.At(100).Key[0], &without.At(99).Key[0])

	n := 0
	sparse := s.Merge(slices.DeleteFunc(slices.Clone(entries), func(Entry) bool { n++; return n%100 == 0 }), remove, nil)
	_, leaves := checkNode(t, &sparse.root)
	require.Equal(t, 200, sparse.Len())
	require.LessOrEqual(t, leaves, 8)
	requireEntries(t, nil, s.Merge(entries, remove, nil))
}

func TestCursorSeeksLikeSearch(t *testing.T) {
	rnd := rand.New(rand.NewPCG(5, 6))
	key := func(i int) []byte { return fmt.Appendf(nil, "%08d", i) }
	b := new(Seq).Insert(0, nil)
	for i := range 5000 {
		b.Add(key(2*i), nil)
	}
	s := b.Seq()
	c := s.Cursor(10, 4000)
	for i := 20; i < 10_100; i += rnd.IntN(1 << rnd.IntN(9)) {
		require.Equal(t, i%2 == 0 && i < 8000, c.Seek(key(i)), i)
		require.Equal(t, i < 7999, c.Valid(), i)
	}
}

func TestSorterEqualsAStableSort(t *testing.T) {
	rnd := rand.New(rand.NewPCG(7, 8))
	for step := range 60 {
		s, model := Sorter{NewestFirst: step%2 == 1}, make([]Entry, rnd.IntN(1<<(step%15)+1))
		common, letters, longest := make([]byte, rnd.IntN(17)), 1<<rnd.IntN(9), 1+rnd.IntN(18)
		for i := range model {
			key := slices.Clone(common)
			for range rnd.IntN(longest) {
				key = append(key, byte(rnd.IntN(letters)))
			}
			model[i] = Entry{key, strconv.AppendInt(nil, int64(i), 10)}
			if i%1000 == 7 {
				model[i].Value = make([]byte, largestChunk/8)
			}
			s.Add(key, model[i].Value)
		}
		if s.NewestFirst {
			slices.Reverse(model)
		}
		slices.SortStableFunc(model, byKey)
		from, to := 0, len(model)
		if step%4 == 0 {
			from = rnd.IntN(to + 1)
			to = from + rnd.IntN(to-from+1)
		}
		require.True(t, s.Sort(from, to, always))
		for i := from; i < to; i++ {
			if !equal(model[i], s.At(i)) {
				t.Fatalf("step %d: rank %d of %d is %.40q", step, i, len(model), s.At(i))
			}
		}
	}
}

func randomSorter(n int) *Sorter {
	rnd, s := rand.New(rand.NewPCG(1, 2)), new(Sorter)
	for range n {
		s.Add(binary.BigEndian.AppendUint64(nil, rnd.Uint64()), nil)
	}
	return s
}

func TestSorterStopsWithItsPace(t *testing.T) {
	s, total := randomSorter(50_000), 0
	require.True(t, s.Sort(0, s.Len(), func(int) bool { total++; return true }))
	require.Greater(t, total, 10)
	for _, allowed := range []int{0, total / 2, total - 1} {
		calls := 0
		require.False(t, s.Sort(0, s.Len(), func(int) bool { calls++; return calls <= allowed }))
		require.Equal(t, allowed+1, calls)
	}
}

func BenchmarkSortAMillion(b *testing.B) {
	s := randomSorter(1 << 20)
	for b.Loop() {
		s.Sort(0, s.Len(), always)
	}
}
