package keyspace

import (
	"github.com/google/btree"

	"diskv/internal/data/btreenode"
)

// Fifty packages can reach a shard, and each would compile the methods of a btree.BTreeG in it again. So the trees of a shard
// have types of their own, which pass the calls on. Inlining would carry the library to the callers after all.

// ItemTree holds items in the order of their keys.
type ItemTree struct{ tree btreenode.Tree[Item] }

func newItemTree() ItemTree { return ItemTree{*btreenode.Of(btree.NewG(itemDegree, itemLess))} }

//go:noinline
func (t *ItemTree) clone() ItemTree {
	return ItemTree{*btreenode.Of(btreenode.Library(&t.tree).Clone())}
}

// Len returns the number of items.
func (t *ItemTree) Len() int { return t.tree.Length }

// Min returns the first item.
//
//go:noinline
func (t *ItemTree) Min() (Item, bool) { return btreenode.Library(&t.tree).Min() }

// Max returns the last item.
//
//go:noinline
func (t *ItemTree) Max() (Item, bool) { return btreenode.Library(&t.tree).Max() }

// Get returns the item in the place of key.
//
//go:noinline
func (t *ItemTree) Get(key Item) (Item, bool) { return btreenode.Library(&t.tree).Get(key) }

// ReplaceOrInsert stores an item, and returns the one that it replaces.
//
//go:noinline
func (t *ItemTree) ReplaceOrInsert(it Item) (Item, bool) {
	return btreenode.Library(&t.tree).ReplaceOrInsert(it)
}

// Delete removes and returns the item in the place of key.
//
//go:noinline
func (t *ItemTree) Delete(key Item) (Item, bool) { return btreenode.Library(&t.tree).Delete(key) }

// Ascend visits all items in order, until visit returns false.
//
//go:noinline
func (t *ItemTree) Ascend(visit func(Item) bool) { btreenode.Library(&t.tree).Ascend(visit) }

// AscendGreaterOrEqual is Ascend from a pivot on.
//
//go:noinline
func (t *ItemTree) AscendGreaterOrEqual(pivot Item, visit func(Item) bool) {
	btreenode.Library(&t.tree).AscendGreaterOrEqual(pivot, visit)
}

// AscendRange is Ascend between two bounds.
//
//go:noinline
func (t *ItemTree) AscendRange(from, below Item, visit func(Item) bool) {
	btreenode.Library(&t.tree).AscendRange(from, below, visit)
}

// Descend is Ascend in reverse order.
//
//go:noinline
func (t *ItemTree) Descend(visit func(Item) bool) { btreenode.Library(&t.tree).Descend(visit) }

// DescendLessOrEqual is Descend from a pivot on.
//
//go:noinline
func (t *ItemTree) DescendLessOrEqual(pivot Item, visit func(Item) bool) {
	btreenode.Library(&t.tree).DescendLessOrEqual(pivot, visit)
}

// DeadlineTree holds deadlines in the order of their times and keys.
type DeadlineTree struct{ tree btreenode.Tree[Deadline] }

func newDeadlineTree() DeadlineTree {
	return DeadlineTree{*btreenode.Of(btree.NewG(Degree, deadlineLess))}
}

//go:noinline
func (t *DeadlineTree) clone() DeadlineTree {
	return DeadlineTree{*btreenode.Of(btreenode.Library(&t.tree).Clone())}
}

// Len returns the number of deadlines.
func (t *DeadlineTree) Len() int { return t.tree.Length }

// Min returns the first deadline.
//
//go:noinline
func (t *DeadlineTree) Min() (Deadline, bool) { return btreenode.Library(&t.tree).Min() }

// Max returns the last deadline.
//
//go:noinline
func (t *DeadlineTree) Max() (Deadline, bool) { return btreenode.Library(&t.tree).Max() }

// Get returns the deadline in the place of key.
//
//go:noinline
func (t *DeadlineTree) Get(key Deadline) (Deadline, bool) { return btreenode.Library(&t.tree).Get(key) }

// Has reports whether there is a deadline in the place of key.
//
//go:noinline
func (t *DeadlineTree) Has(key Deadline) bool { return btreenode.Library(&t.tree).Has(key) }

// ReplaceOrInsert stores a deadline, and returns the one that it replaces.
//
//go:noinline
func (t *DeadlineTree) ReplaceOrInsert(d Deadline) (Deadline, bool) {
	return btreenode.Library(&t.tree).ReplaceOrInsert(d)
}

// Delete removes and returns the deadline in the place of key.
//
//go:noinline
func (t *DeadlineTree) Delete(key Deadline) (Deadline, bool) {
	return btreenode.Library(&t.tree).Delete(key)
}

// Ascend visits all deadlines in order, until visit returns false.
//
//go:noinline
func (t *DeadlineTree) Ascend(visit func(Deadline) bool) { btreenode.Library(&t.tree).Ascend(visit) }

// AscendGreaterOrEqual is Ascend from a pivot on.
//
//go:noinline
func (t *DeadlineTree) AscendGreaterOrEqual(pivot Deadline, visit func(Deadline) bool) {
	btreenode.Library(&t.tree).AscendGreaterOrEqual(pivot, visit)
}
