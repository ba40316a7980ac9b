package seq

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// version is a sequence with the entries that it must have.
type version struct {
	Seq
	model []*Entry
}

func (v version) clone() version { return version{v.Seq, slices.Clone(v.model)} }

func (v version) whole() bool {
	same := v.Len() == len(v.model)
	for i, e := range v.Forward(0, v.Len()) {
		same = same && equal(e, *v.model[i])
	}
	return same
}

func TestEditsInPlaceReachNoSharedOrUndoneVersion(t *testing.T) {
	for seed := range uint64(3) {
		rnd := rand.New(rand.NewPCG(seed, 3))
		var e Editor
		var live [2]version
		var shared []version
		var readers sync.WaitGroup
		value, made := make([]byte, 1100), 0
		splice := func(v *version, grows bool) {
			from := []int{0, v.Len(), rnd.IntN(v.Len() + 1)}[rnd.IntN(3)]
			removed, added := rnd.IntN(2), rnd.IntN(2)
			if more := rnd.IntN(1 + 40*(rnd.IntN(30)/29)); grows {
				added += 1 + more
			} else {
				removed += 1 + more
			}
			from = max(min(from, v.Len()-removed), 0)
			to := min(from+removed, v.Len())
			add, model := make([]Entry, added), make([]*Entry, added)
			for i := range add {
				made++
				add[i], model[i] = Entry{fmt.Append(nil, made), value[:[]int{0, 9, 300, 300, 500, 1100}[rnd.IntN(4+int(seed))]]}, &add[i]
			}
			if rnd.IntN(200) == 0 {
				v.Seq = v.Splice(from, to, add...)
			} else {
				e.Splice(&v.Seq, from, to, add...)
			}
			v.model = slices.Replace(v.model, from, to, model...)
		}
		const turns = 300
		for turn := range turns {
			before := [2]version{live[0].clone(), live[1].clone()}
			edits := rnd.IntN(30) + 1500*(turn%100/99) // a long turn exceeds maxKept
			for range edits {
				splice(&live[rnd.IntN(2)], turn < turns/2)
				if rnd.IntN(2000) == 0 {
					e.Share()
					live[1] = live[0].clone()
				}
			}
			if rnd.IntN(4) == 0 || turn == 199 {
				e.Undo()
				live = before
				require.True(t, live[0].whole() && live[1].whole(), "seed %d, turn %d", seed, turn)
			} else if rnd.IntN(8) == 0 {
				e.Commit()
			} else {
				e.Recycle()
			}
			if rnd.IntN(40) == 0 {
				e.Share()
				v := live[rnd.IntN(2)].clone()
				shared = append(shared, v)
				readers.Go(func() { assert.True(t, v.whole()) })
			}
		}
		readers.Wait()
		for _, v := range append(shared, live[:]...) {
			require.True(t, v.whole(), "seed %d", seed)
			checkNode(t, &v.root)
		}
	}
}

func TestEditorOwnsNoTreeOfAnother(t *testing.T) {
	var first, second Editor
	var s Seq
	var model []Entry
	for i := range 500 {
		model = append(model, Entry{Key: bytes.Repeat([]byte{byte(i)}, 50)})
		first.Splice(&s, i, i, model[i])
		first.Commit()
	}
	first.Share()
	changed := s
	second.Splice(&changed, 250, 251)
	requireEntries(t, model, s)
}

func TestEditorKeepsASortedTreeCompact(t *testing.T) {
	const n = 20_000
	// Some keys differ within their prefixes, some after them, and some only in their length.
	key := func(i int) []byte {
		i = i * 7919 % n
		return append(fmt.Appendf(nil, "%0*d", 3+i/8%3*4, i/8), make([]byte, i%8)...)
	}
	var e Editor
	var s Seq
	var sorted [][]byte
	size := 0
	for i := range n {
		at, _, found := s.Search(key(i))
		require.False(t, found)
		e.Splice(&s, at, at, Entry{key(i), make([]byte, 30)})
		e.Commit()
		sorted, size = append(sorted, key(i)), size+SizeOf(len(key(i)), 30)
	}
	_, leaves := checkNode(t, &s.root)
	require.Greater(t, size/leaves, LeafBytes*6/10)
	slices.SortFunc(sorted, bytes.Compare)
	for i, key := range sorted {
		at, _, found := s.Search(key)
		require.True(t, found && at == i)
	}
	for i := range n - 200 {
		at, _, _ := s.Search(key(i))
		e.Splice(&s, at, at+1)
		e.Commit()
	}
	height, leaves := checkNode(t, &s.root)
	require.Equal(t, 2, height)
	require.LessOrEqual(t, leaves, 18)
}

func TestEditorAllocatesOnlyTheLeaf(t *testing.T) {
	entries := slices.Repeat([]Entry{{Key: make([]byte, 100)}}, 20_000)
	s := new(Seq).Splice(0, 0, entries...)
	var e Editor
	require.Equal(t, 1, int(testing.AllocsPerRun(10, func() {
		e.Splice(&s, 7000, 7001, entries[0])
		e.Commit()
	})))
}

func TestEditorReusesOnlyRecycledLeaves(t *testing.T) {
	entries := slices.Repeat([]Entry{{Key: make([]byte, 100)}}, 2000)
	s := new(Seq).Splice(0, 0, entries...)
	var e Editor
	turn := func(fill byte, end func()) Entry {
		for i := range entries[0].Key {
			entries[0].Key[i] = fill
		}
		e.Splice(&s, 700, 701, entries[0])
		end()
		return s.At(700)
	}
	kept := turn(1, e.Commit)
	turn(2, e.Commit)
	shared := turn(3, e.Recycle)
	e.Share()
	before := turn(4, e.Recycle)
	version := s
	turn(5, e.Undo)
	s = version
	e.Splice(&s, 100, 101, entries[0]) // it would take the leaf to which Undo has returned
	e.Recycle()
	require.Equal(t, bytes.Repeat([]byte{4}, 100), before.Key)

	require.Zero(t, testing.AllocsPerRun(10, func() { turn(6, e.Recycle) }))
	require.Equal(t, bytes.Repeat([]byte{1}, 100), kept.Key)
	require.Equal(t, bytes.Repeat([]byte{3}, 100), shared.Key)
}

func TestUndoOfALongTurnHasBoundedMemory(t *testing.T) {
	entries := slices.Repeat([]Entry{{Key: make([]byte, 100)}}, 2000)
	s := new(Seq).Splice(0, 0, entries...)
	var e Editor
	e.Splice(&s, 0, 1, entries[0])
	e.Commit()
	before := s
	for i := range 2 * len(entries) {
		e.Splice(&s, i/2, i/2+1, Entry{Value: make([]byte, 100)})
	}
	require.Less(t, len(e.steps)*stepBytes, maxKept)
	e.Undo()
	require.True(t, version{before, slices.Repeat([]*Entry{&entries[0]}, len(entries))}.whole())
}

func TestPrefetchKeepsNoTree(t *testing.T) {
	entries := make([]Entry, 20_000)
	for i := range entries {
		entries[i].Key = fmt.Appendf(nil, "%07d", i)
	}
	var p Prefetcher
	for _, n := range []int{0, 1, 100, len(entries)} {
		s := new(Seq).Splice(0, 0, entries[:n]...)
		for _, key := range []string{"", "0000050", "\xff\xff\xff\xff\xff\xff\xff\xff"} {
			p.Add(&s, []byte(key))
		}
	}
	all := p.searches
	p.Run()
	require.Empty(t, p.searches)
	require.Equal(t, make([]search, len(all)), all)
}

func TestEditorReusesTheLeavesOfSplitsAndMerges(t *testing.T) {
	entries := slices.Repeat([]Entry{{Key: make([]byte, 100)}}, 2000)
	s := new(Seq).Splice(0, 0, entries...)
	var e Editor
	arrays := map[*byte]bool{}
	for range 100 {
		e.Splice(&s, 705, 705, entries[0]) // in the middle of a full leaf
		e.Recycle()
		arrays[&s.At(700).Key[0]] = true
		e.Splice(&s, 705, 706)
		e.Recycle()
		arrays[&s.At(700).Key[0]] = true
	}
	require.Less(t, len(arrays), 10)
}
