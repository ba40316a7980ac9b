// Package ordered puts the trees of google/btree behind an interface, to keep builds quick.
//
// Go compiles all methods of a generic type again in each package that can reach it, even through private
// fields. Each kind of tree in the store would add a hundred functions to every package that imports kv, and to
// every test. An interface has no code to repeat. The trees of a shard's keys stay concrete, because each command uses them.
package ordered

import "github.com/google/btree"

// Tree has the methods of [btree.BTreeG].
type Tree[T any] interface {
	Len() int
	Has(key T) bool
	Get(key T) (T, bool)
	Min() (T, bool)
	Max() (T, bool)
	Ascend(visit btree.ItemIteratorG[T])
	AscendGreaterOrEqual(pivot T, visit btree.ItemIteratorG[T])
	AscendRange(from, below T, visit btree.ItemIteratorG[T])
	Descend(visit btree.ItemIteratorG[T])
	DescendLessOrEqual(pivot T, visit btree.ItemIteratorG[T])
	ReplaceOrInsert(item T) (T, bool)
	Delete(key T) (T, bool)
	DeleteMin() (T, bool)
	Clear(keepNodes bool)
	Clone() Tree[T]
}

// New returns an empty tree.
func New[T any](degree int, less func(a, b T) bool) Tree[T] {
	return tree[T]{btree.NewG(degree, less)}
}

// Factory returns a function that makes empty trees. They share their free nodes, which suits many small trees.
func Factory[T any](degree int, less func(a, b T) bool) func() Tree[T] {
	free := btree.NewFreeListG[T](btree.DefaultFreeListSize)
	return func() Tree[T] { return tree[T]{btree.NewWithFreeListG(degree, less, free)} }
}

type tree[T any] struct{ *btree.BTreeG[T] }

func (t tree[T]) Clone() Tree[T] { return tree[T]{t.BTreeG.Clone()} }
