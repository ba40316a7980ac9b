// Package btreenode shows the nodes of a tree of google/btree.
//
// The library searches for one key at a time, and calls a function for each comparison. With its nodes, a caller
// can search for many keys in lockstep, and store an item at the place that it has found. Copies, splits and
// merges remain the work of the library.
//
// Its types have no methods, and do not mention those of the library. So a struct can hold a tree by value, and the
// importers of that struct still do not compile the library again; see package ordered.
//
// It lives outside kv, whose packages may not use package unsafe. The types repeat private ones.
// A version of the library with other fields ends the process at its start.
package btreenode

import (
	"math/bits"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"github.com/google/btree"
)

// Tree has the fields of a btree.BTreeG. Other packages must only read them.
type Tree[T any] struct {
	degree int
	Length int
	Root   *Node[T]       // nil in a new tree
	cow    unsafe.Pointer // marks the nodes that no clone shares
}

// Node is a node of a tree. Child i has the items between the items i-1 and i.
type Node[T any] struct {
	Items    []T // in their order; other packages must only read them
	children []*Node[T]
	cow      unsafe.Pointer
}

// Of returns the inside of a tree.
func Of[T any](t *btree.BTreeG[T]) *Tree[T] { return (*Tree[T])(unsafe.Pointer(t)) }

// Library is the reverse of [Of].
func Library[T any](t *Tree[T]) *btree.BTreeG[T] { return (*btree.BTreeG[T])(unsafe.Pointer(t)) }

// Child returns a child, or nil in a leaf.
func Child[T any](n *Node[T], i int) *Node[T] {
	if len(n.children) == 0 {
		return nil
	}
	return n.children[i]
}

// Replace replaces an item by one of the same order. It refuses if a clone may share the node.
func Replace[T any](t *Tree[T], n *Node[T], i int, item T) (done bool) {
	if n.cow != t.cow {
		return false
	}
	n.Items[i] = item
	return true
}

// Insert inserts an item at its place in a leaf. It refuses if a clone may share the leaf, or if that
// must split.
func Insert[T any](t *Tree[T], leaf *Node[T], i int, item T) (done bool) {
	if leaf.cow != t.cow || len(leaf.Items) >= 2*t.degree-1 {
		return false
	}
	leaf.Items = append(leaf.Items, item) // smaller steps would leave gaps in many size classes
	copy(leaf.Items[i+1:], leaf.Items[i:])
	leaf.Items[i] = item
	t.Length++
	return true
}

// DeleteFromOnlyNode removes an item of the root. It refuses if the root has children, or if a clone may share it.
func DeleteFromOnlyNode[T any](t *Tree[T], i int) (done bool) {
	if t.Root.cow != t.cow || len(t.Root.children) > 0 {
		return false
	}
	t.Root.Items = slices.Delete(t.Root.Items, i, i+1)
	t.Length--
	return true
}

// Build fills an empty tree with copies of ascending items. It compares none of them.
func Build[T any](t *Tree[T], items []T) {
	t.Length = len(items)
	var children []*Node[T] // one more than items, or none for the leaves
	for len(items) >= 2*t.degree {
		items, children = buildLevel(t, items, children)
	}
	if len(items) > 0 {
		t.Root = newNode(t, items, children)
	}
}

// buildLevel spreads items and children evenly over as few nodes as possible. It also returns the items between these nodes.
func buildLevel[T any](t *Tree[T], items []T, children []*Node[T]) (between []T, nodes []*Node[T]) {
	for left := len(items)/(2*t.degree) + 1; left > 1; left-- {
		n := (len(items)+1)/left - 1
		below := min(n+1, len(children))
		nodes = append(nodes, newNode(t, items[:n], children[:below]))
		between = append(between, items[n])
		items = items[n+1:]
		children = children[below:]
	}
	return between, append(nodes, newNode(t, items, children))
}

// newNode returns a node with about the capacity that insertions would have given it.
func newNode[T any](t *Tree[T], items []T, children []*Node[T]) *Node[T] {
	capacity := min(1<<bits.Len(uint(len(items)-1)), 2*t.degree-1)
	n := &Node[T]{Items: append(slices.Grow([]T(nil), capacity), items...), cow: t.cow}
	n.children = append(n.children, children...)
	return n
}

func init() {
	theirs := reflect.TypeFor[btree.BTreeG[int]]()
	if !sameFields(theirs, reflect.TypeFor[Tree[int]]()) || !sameFields(theirs.Field(2).Type.Elem(), reflect.TypeFor[Node[int]]()) {
		panic("btreenode: this version of google/btree has other fields; build with v1.1.3")
	}
}

// sameFields reports whether two structs have fields of the same names, places and sizes.
func sameFields(a, b reflect.Type) bool {
	same := a.Kind() == reflect.Struct && a.NumField() == b.NumField()
	for i := 0; same && i < a.NumField(); i++ {
		x, y := a.Field(i), b.Field(i)
		same = strings.EqualFold(x.Name, y.Name) && x.Offset == y.Offset && x.Type.Size() == y.Type.Size()
	}
	return same
}
