package seq

// Relocated shows some leaves to move, from the one with an index on. move returns a copy of a leaf, or nil. The result is
// an equal sequence with these copies, or nil without any. next is the index after the last of these leaves.
func (s *Seq) Relocated(from, leaves int, move func(leaf []byte) []byte) (moved *Seq, next int) {
	r := relocation{next: from, left: leaves, move: move}
	if root := r.visit(&s.root, 0); root != nil {
		moved = &Seq{root: *root, Form: s.Form}
	}
	return moved, r.next
}

type relocation struct {
	next, left int
	move       func([]byte) []byte
}

// visit returns the replacement of a node whose first entry has the index base, or nil.
func (r *relocation) visit(n *node, base int) *node {
	if n.children == nil {
		r.left--
		r.next = base + n.count
		if leaf := r.move(n.leaf); leaf != nil {
			return &node{leaf: leaf, count: n.count, bytes: n.bytes}
		}
		return nil
	}
	var children []child
	for k, c := range n.children {
		if r.left > 0 && base+c.count > r.next {
			if moved := r.visit(c.node, base); moved != nil {
				if children == nil {
					children = disowned(n.children)
				}
				children[k].node = moved
			}
		}
		base += c.count
	}
	if children == nil {
		return nil
	}
	return &node{leaf: children[0].node.leaf, children: children, count: n.count, bytes: n.bytes}
}
