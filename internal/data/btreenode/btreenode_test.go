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
	for n := t.Root; n != nil; {
		i, found := slices.BinarySearchFunc(n.Items, p, func(a, b pair) int { return a.key - b.key })
		if found && Replace(t, n, i, p) || !found && Child(n, i) == nil && Insert(t, n, i, p) {
			return false
		}
		if n = Child(n, i); found {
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

// height checks the sizes of the nodes, and that all leaves have one depth.
func height(t *testing.T, n *Node[pair], least, most int) int {
	t.Helper()
	require.True(t, least <= len(n.Items) && len(n.Items) <= most, "%d items", len(n.Items))
	if len(n.children) == 0 {
		return 1
	}
	require.Len(t, n.children, len(n.Items)+1)
	below := height(t, n.children[0], most/2, most)
	for _, child := range n.children[1:] {
		require.Equal(t, below, height(t, child, most/2, most))
	}
	return below + 1
}

func TestBuiltTreeServesTheLibrary(t *testing.T) {
	const degree = 3
	var items []pair
	for n := range 250 {
		items = append(items, pair{2 * n, n})
		lib := newTree(degree)
		Build(Of(lib), items)
		height(t, Of(lib).Root, 1, 2*degree-1)
		clone := lib.Clone()
		for _, p := range items {
			lib.ReplaceOrInsert(pair{key: p.key + 1})
			found, _ := lib.Delete(p)
			require.Equal(t, p, found)
		}
		require.Equal(t, len(items), lib.Len())
		var all []pair
		clone.Ascend(func(p pair) bool {
			all = append(all, p)
			return true
		})
		require.True(t, slices.Equal(items, all))
	}
}
