// Package ordered hides the trees of google/btree from the compiler, to keep builds quick.
//
// Go compiles all methods of a generic type again in each package that can reach it, even through private
// fields. Each kind of tree in the store would add a hundred functions to every package that imports kv, and to
// every test. So a struct holds a [Tree], which has no methods, and only the packages that call [Of] compile the library.
// The trees of a shard are values instead, which saves a cache miss; see package btreenode.
package ordered

import "github.com/google/btree"

// Tree refers to a tree. The zero value refers to none.
type Tree[T any] struct {
	tree any // a *btree.BTreeG[T]
}

// Of returns the library's tree. Do not keep the result in a field, or return it from a method.
func Of[T any](t Tree[T]) *btree.BTreeG[T] { return t.tree.(*btree.BTreeG[T]) }

// Exists reports whether t refers to a tree.
func Exists[T any](t Tree[T]) bool { return t.tree != nil }

// New returns an empty tree.
func New[T any](degree int, less func(a, b T) bool) Tree[T] {
	return Tree[T]{btree.NewG(degree, less)}
}

// Clone returns a copy in constant time. The two trees share their nodes until they change them.
func Clone[T any](t Tree[T]) Tree[T] { return Tree[T]{Of(t).Clone()} }

// Factory returns a function that makes empty trees. They share their free nodes, which suits many small trees.
func Factory[T any](degree int, less func(a, b T) bool) func() Tree[T] {
	free := btree.NewFreeListG[T](btree.DefaultFreeListSize)
	return func() Tree[T] { return Tree[T]{btree.NewWithFreeListG(degree, less, free)} }
}
