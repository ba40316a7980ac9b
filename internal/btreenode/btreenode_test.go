package btreenode

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/google/btree"
	"github.com/stretchr/testify/require"
)

type pair struct{ key, value int }

func newTree(degree int) *btree.BTreeG[pair] {
	return btree.NewG(degree, func(a, b pair) bool { return a.key < b.key })
}

// put stores a pair, and reports whether it has needed the library.
func put(lib *btree.BTreeG[pair], p pair) (refused bool) {
	t := Of(lib)
	for n := t.Root(); n != nil; {
		i, found := slices.BinarySearchFunc(n.Items(), p, func(a, b pair) int { return a.key - b.key })
		if found && t.Replace(n, i, p) || !found && n.Child(i) == nil && t.Insert(n, i, p) {
			return false
		}
		if n = n.Child(i); found {
			break
		}
	}
	lib.ReplaceOrInsert(p)
	return true
}

func TestChangesReachNoCloneAndSuitTheLibrary(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	lib, model := newTree(3), map[int]int{}
	versions, refusals := map[*btree.BTreeG[pair]]map[int]int{lib: model}, 0
	for i := range 20_000 {
		switch key := rnd.IntN(500); {
		case i%1000 == 0:
			versions[lib.Clone()] = maps.Clone(model)
		case i%3 == 0:
			lib.Delete(pair{key: key})
			delete(model, key)
		default:
			model[key] = i
			if put(lib, pair{key, i}) {
				refusals++
			}
		}
	}
	require.Less(t, refusals, 4000)
	for lib, model := range versions {
		require.Equal(t, len(model), lib.Len())
		for _, key := range slices.Sorted(maps.Keys(model)) {
			first, _ := lib.DeleteMin()
			require.Equal(t, pair{key, model[key]}, first)
		}
	}
}

func TestOtherFieldsAreNoticed(t *testing.T) {
	require.False(t, sameFields(reflect.TypeFor[Tree[int]](), reflect.TypeFor[Node[int]]()))
	require.False(t, sameFields(reflect.TypeFor[pair](), reflect.TypeFor[struct{ value, key int }]()))
}
