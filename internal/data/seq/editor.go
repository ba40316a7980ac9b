package seq

import "slices"

// Editor splices sequences in place, so that a change copies a leaf but not its path. It works in
// turns, and each turn ends with Commit or Undo. The zero value is ready.
//
// The editor changes only nodes that it owns. It copies any other node first, and owns the copy.
// Ownership passes from the root down: the editor owns the children of a root that it has taken
// since the last Share, and the node of a child with the bit owned among children that it owns.
// The results of all other functions have no owner, whatever bits they have copied.
//
// The editor overwrites the bytes of a leaf only after [Editor.Recycle], and in [Editor.Byte]. Otherwise entries stay valid.
type Editor struct {
	id     *byte  // tells its turns from those of other editors; nil before the first splice
	ended  uint64 // turns so far; the present one has the next number
	shared uint64 // the last turn whose nodes others may read

	patches []patch
	steps   []step
	kept    int // bounds the bytes that only steps keep alive

	leaves   spares[byte]
	children spares[child]
}

// The bits of [child.head] below its prefix.
const (
	owned   = 1 << iota
	private // with owned: the leaf is a whole array that no other node has
	marks   = owned | private
)

// step is the state of a child before a change. The node counts only for an owned child.
type step struct {
	place *child
	child child
	node  node
}

const (
	// maxKept limits the memory for the undo of a turn. Beyond it the editor takes each tree
	// anew, and the previous version serves as the undo record.
	maxKept = 1 << 20
	// stepBytes is the size of a step with the children of its node.
	stepBytes = 96 + fanout*childBytes
)

// Share gives up all nodes. The caller must call it before the next Splice whenever a sequence
// that it keeps, or a result of that sequence, gets a second user.
func (e *Editor) Share() {
	e.ended++
	e.shared = e.ended
}

// Owns reports whether the editor has changed s in place since the last Share. Then s has no second user.
func (e *Editor) Owns(s *Seq) bool { return s.taker == e.id && s.taken > e.shared }

// Recycle is Commit for a caller that keeps no entry of a sequence that the turn has changed. Later turns
// overwrite the replaced leaves.
func (e *Editor) Recycle() {
	for _, children := range e.children.retired {
		clear(children)
	}
	recycle(&e.children, childClasses)
	recycle(&e.leaves, leafClasses)
	e.Commit()
}

// Commit ends a turn and keeps its changes.
func (e *Editor) Commit() {
	e.ended++
	forgetRetired(&e.children)
	forgetRetired(&e.leaves)
	clear(e.steps)
	e.steps, e.kept = e.steps[:0], 0
	if len(e.patches) > 0 {
		e.dropPatches()
	}
}

// Undo ends a turn. The sequences from before the turn are valid again, and later ones are not.
func (e *Editor) Undo() {
	for _, p := range slices.Backward(e.patches) {
		*p.at = p.old
	}
	for _, s := range slices.Backward(e.steps) {
		*s.place = s.child
		if s.child.head&owned != 0 {
			*s.child.node = s.node
		}
	}
	e.Commit()
}

// Splice replaces s by the result of [Seq.Splice]. Of other copies of s and of their results, only
// Len, Bytes and Form stay valid, unless Share has followed their creation.
func (e *Editor) Splice(s *Seq, from, to int, add ...Entry) {
	s.check(from, to)
	var c change
	c.add, c.removed = add, to-from
	c.atEnd = from == 0 || to == s.Len()
	for i := range add {
		c.size += add[i].Size()
	}
	var path [maxHeight]int
	depth, n := 0, &s.root
	for c.at = from; n.children != nil && depth < maxHeight; depth++ {
		path[depth], c.at = n.locate(c.at)
		n = n.children[path[depth]].node
	}
	if n.children != nil || c.at+c.removed > n.count || len(add) > fanout {
		*s = s.Splice(from, to, add...)
		return
	}
	if depth == 0 {
		if _, fits := e.editLeaf(&s.root, 0, &c); !fits {
			*s = s.Splice(from, to, add...)
		}
		return
	}
	c.logged = e.take(s, e.kept > maxKept)
	if c.logged {
		e.kept += depth*stepBytes + len(n.leaf) + c.size
	}
	e.editInner(&s.root, path[:depth], &c)
	if n := len(s.root.children); n > fanout {
		s.root.children = appendHalves(nil, s.root.children)
	} else if n < 2 {
		*s = s.withRoots(s.root.children)
	}
}

// take makes the editor own the children of a root, and returns true if changes below them need a record for the undo.
// With anew, it leaves the version of an earlier turn intact instead.
func (e *Editor) take(s *Seq, anew bool) (logged bool) {
	turn := e.ended + 1
	if e.id == nil {
		e.id = new(byte)
	}
	if !e.Owns(s) || s.taken != turn && anew {
		s.root.children = disowned(s.root.children)
		s.taken = turn
		s.taker = e.id
	}
	return s.taken != turn
}

// maxHeight is the number of inner levels up to which an editor works in place.
const maxHeight = 12

// change is a splice within one leaf.
type change struct {
	at, removed int // at is an index in the leaf
	add         []Entry
	size        int  // of add
	atEnd       bool // of the sequence
	logged      bool // an earlier turn has taken the tree, so no previous version is intact
}

// disowned returns a copy of children that owns no node.
func disowned(children []child) []child {
	children = slices.Clone(children)
	for i := range children {
		children[i].head &^= marks
	}
	return children
}

// own returns the node of a child for a change.
func (e *Editor) own(c *child, logged bool) *node {
	if logged {
		n := len(e.steps)
		e.steps = slices.Grow(e.steps, 1)[:n+1] // an append would copy the step twice
		s := &e.steps[n]
		s.place = c
		s.child = *c
		s.node = *c.node
	}
	if c.head&owned == 0 {
		c.node = new(*c.node)
		c.node.children = disowned(c.node.children)
		c.head |= owned
	}
	return c.node
}

// editInner makes a change below an owned node. path has the index of the child on each level. The
// node may be left with no child, or with too many.
func (e *Editor) editInner(n *node, path []int, c *change) {
	k := path[0]
	place := &n.children[k]
	below := e.own(place, c.logged)
	size, width := below.bytes, len(below.children)
	n.count += len(c.add) - c.removed
	mark := place.head & marks
	var room [3]child
	parts, whole := room[:0], true // unless the child stays whole, parts replace it
	if len(path) > 1 {
		e.editInner(below, path[1:], c)
		whole = len(below.children) > 0 && len(below.children) <= fanout
		if len(below.children) > fanout {
			parts = appendHalves(parts, below.children)
		}
	} else {
		mark, whole = e.editLeaf(below, mark, c)
		if !whole {
			parts = e.splitLeaf(parts, below, mark, c)
		}
	}
	n.bytes -= size
	if whole {
		n.bytes += below.bytes
		place.count, place.head = below.count, below.firstPrefix()|mark
		shrunk := len(below.children) < width || width == 0 && c.removed > 0 && (below.bytes < size || c.removed > len(c.add))
		if shrunk && mergeable(n.children, k) {
			parts, whole = append(parts, *place), false
		}
	} else {
		for _, part := range parts {
			n.bytes += part.node.bytes
		}
	}
	if !whole {
		n.children = e.replaced(n.children, k, parts)
	}
	if k <= 1 && len(n.children) > 0 {
		n.leaf = n.children[0].node.leaf
	}
}

// replaced returns a copy of an owned node's children, with parts in place of one child. It merges the
// parts with their neighbours where they fit.
func (e *Editor) replaced(children []child, k int, parts []child) []child {
	from, to := max(k-1, 0), min(k+2, len(children))
	var room [5]child
	near := merge(append(append(append(room[:0], children[from:k]...), parts...), children[k+1:to]...), &e.leaves)
	all := takeArray(&e.children, childClasses, len(children)-(to-from)+len(near))
	retire(&e.children, children)
	return append(append(append(all, children[:from]...), near...), children[to:]...)
}

// appendHalves is appendParents for children that the editor owns.
func appendHalves(dst, children []child) []child {
	mark := len(dst)
	dst = appendParents(dst, children)
	for i := mark; i < len(dst); i++ {
		dst[i].head |= owned
	}
	return dst
}

// editLeaf makes a change to an owned leaf with some marks, and returns its new ones. It does nothing
// unless the result fits into one leaf.
func (e *Editor) editLeaf(n *node, mark uint64, c *change) (newMark uint64, fits bool) {
	head, tail := n.around(c.at, c.at+c.removed)
	count, size := n.count-c.removed+len(c.add), len(head)+c.size+len(tail)
	switch {
	case count == 0 || !fitsLeaf(count, size):
		return mark, false
	case c.atEnd && size == len(head): // only the two outer leaves keep removed bytes alive
		n.leaf = head
	case c.atEnd && size == len(tail):
		n.leaf, mark = tail, owned
	default:
		if mark&private != 0 {
			retire(&e.leaves, n.leaf)
		}
		n.leaf, mark = encode(&e.leaves, size, head, c.add, tail), owned|private
	}
	n.count, n.bytes = count, size
	return mark, true
}

// splitLeaf makes a change that editLeaf has refused. It returns the leaves that replace n, in an empty dst.
func (e *Editor) splitLeaf(dst []child, n *node, mark uint64, c *change) []child {
	parts := n.spliceLeaf(dst, c.at, c.at+c.removed, c.add, nil, &e.leaves)
	unused := mark&private != 0
	for i := range parts {
		if &parts[i].node.leaf[0] == &n.leaf[0] { // the new entries precede or follow all old ones
			parts[i].head, unused = parts[i].head|mark, false
		} else {
			parts[i].head |= owned | private
		}
	}
	if unused {
		retire(&e.leaves, n.leaf)
	}
	return parts
}
