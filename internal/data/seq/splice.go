package seq

import "slices"

// Splice returns a sequence in which copies of add replace the entries from index from up
// to, but not including, index to. Its time does not depend on the number of removed
// entries.
func (s *Seq) Splice(from, to int, add ...Entry) Seq {
	s.check(from, to)
	var room [4]child
	return s.withRoots(s.root.splice(room[:0], from, to, add, nil))
}

// withRoots returns a sequence in the form of s that consists of nodes of one height.
func (s *Seq) withRoots(roots []child) Seq {
	for len(roots) > 1 {
		roots = appendParents(nil, roots)
	}
	if len(roots) == 0 {
		return Seq{Form: s.Form}
	}
	root := roots[0].node
	for len(root.children) == 1 {
		root = root.children[0].node
	}
	return Seq{root: *root, Form: s.Form}
}

// splice appends the nodes that replace n to dst. They have its height. The new content
// is add, followed by whole leaves.
func (n *node) splice(dst []child, from, to int, add []Entry, leaves []child) []child {
	if n.children == nil {
		return n.spliceLeaf(dst, from, to, add, leaves, nil)
	}
	first, start := n.locate(from)
	last, end := first, start
	if to > from {
		last, end = n.locate(to - 1)
		end++
	}
	mark, old := len(dst), n.children[first].node
	if first == last {
		dst = old.splice(dst, start, end, add, leaves)
	} else {
		dst = old.splice(dst, start, old.count, add, leaves)
		dst = n.children[last].node.splice(dst, 0, end, nil, nil)
	}
	changed := dst[mark:]
	children := slices.Concat(n.children[:first], changed, n.children[last+1:])
	if len(changed) != 1 || first != last || to > from && mergeable(children, first) {
		return appendParents(dst[:mark], merge(children, nil))
	}
	// The usual change replaces one child, and need not read the others.
	count, size := n.count-old.count+changed[0].count, n.bytes-old.bytes+changed[0].node.bytes
	return append(dst[:mark], childOf(&node{children[0].node.leaf, children, count, size}))
}

// spliceLeaf is splice for a leaf. It takes new arrays from spare, which may be nil.
func (n *node) spliceLeaf(dst []child, from, to int, add []Entry, leaves []child, spare *spares[byte]) []child {
	head, tail := n.around(from, to)
	count, size := n.count-(to-from)+len(add), len(head)+len(tail)
	for _, e := range add {
		size += e.Size()
	}
	if len(leaves) == 0 {
		switch after := n.count - to; {
		case fitsLeaf(count, size):
			return appendLeaf(dst, encode(spare, size, head, add, tail), count)
		case len(add) == 0:
		case fitsLeaf(count-after, size-len(tail)):
			return appendLeaf(appendLeaf(dst, encode(spare, size-len(tail), head, add, nil), count-after), n.detach(spare, tail), after)
		case fitsLeaf(count-from, size-len(head)):
			return appendLeaf(appendLeaf(dst, n.detach(spare, head), from), encode(spare, size-len(head), nil, add, tail), count-from)
		}
	}
	mark := len(dst)
	dst = appendLeaf(dst, n.detach(spare, head), from)
	for len(add) > 0 {
		for count, size = 1, add[0].Size(); count < len(add) && fitsLeaf(count+1, size+add[count].Size()); count++ {
			size += add[count].Size()
		}
		dst, add = appendLeaf(dst, encode(spare, size, nil, add[:count], nil), count), add[count:]
	}
	dst = appendLeaf(append(dst, leaves...), n.detach(spare, tail), n.count-to)
	return dst[:mark+len(merge(dst[mark:], nil))]
}

// around returns the entries of a leaf before and after a range.
func (n *node) around(from, to int) (head, tail []byte) {
	start := len(n.leaf)
	if from < n.count {
		start = skip(n.leaf, 0, from)
	}
	if to == n.count {
		return n.leaf[:start], nil
	}
	return n.leaf[:start], n.leaf[skip(n.leaf, start, to-from):]
}

// detach copies a part of a leaf, so that it keeps no other entries alive.
func (n *node) detach(spare *spares[byte], b []byte) []byte {
	if len(b) == len(n.leaf) {
		return b
	}
	return encode(spare, len(b), b, nil, nil)
}

func encode(spare *spares[byte], size int, head []byte, entries []Entry, tail []byte) []byte {
	b := append(takeArray(spare, leafClasses, size), head...)
	for i := range entries {
		b = appendEntry(b, entries[i].Key, entries[i].Value)
	}
	return append(b, tail...)
}

func appendLeaf(dst []child, b []byte, count int) []child {
	if count == 0 {
		return dst
	}
	return append(dst, childOf(&node{leaf: b, count: count, bytes: len(b)}))
}

// appendParents spreads children evenly over as few nodes as possible.
func appendParents(dst, children []child) []child {
	for left := (len(children) + fanout - 1) / fanout; left > 0; left-- {
		n := &node{leaf: children[0].node.leaf, children: make([]child, len(children)/left)}
		children = children[copy(n.children, children):]
		for _, c := range n.children {
			n.count += c.count
			n.bytes += c.node.bytes
		}
		dst = append(dst, childOf(n))
	}
	return dst
}

// mergeable reports whether a child and one of its neighbours fit into one node.
func mergeable(children []child, k int) bool {
	return k > 0 && fit(children[k-1].node, children[k].node) || k+1 < len(children) && fit(children[k].node, children[k+1].node)
}

func fit(a, b *node) bool {
	if a.children != nil {
		return len(a.children)+len(b.children) <= fanout
	}
	return fitsLeaf(a.count+b.count, a.bytes+b.bytes)
}

// merge combines neighbours that fit into one node, so that nodes are half full on
// average. It overwrites its argument. An editor that owns the children passes its spare arrays, and others nil.
func merge(children []child, spare *spares[byte]) []child {
	out := children[:0]
	for _, c := range children {
		switch last := len(out) - 1; {
		case last < 0 || !fit(out[last].node, c.node):
			out = append(out, c)
		case c.node.children == nil:
			out[last] = joinLeaves(out[last], c, spare)
		default:
			out = appendParents(out[:last], merge(slices.Concat(out[last].node.children, c.node.children), nil))
		}
	}
	return out
}

// joinLeaves is merge for two leaves.
func joinLeaves(a, b child, spare *spares[byte]) child {
	leaf := encode(spare, a.node.bytes+b.node.bytes, a.node.leaf, nil, b.node.leaf)
	joined := childOf(&node{leaf: leaf, count: a.count + b.count, bytes: len(leaf)})
	if spare == nil {
		return joined
	}
	for _, old := range [...]child{a, b} {
		if old.head&private != 0 {
			retire(spare, old.node.leaf)
		}
	}
	joined.head |= owned | private
	return joined
}
