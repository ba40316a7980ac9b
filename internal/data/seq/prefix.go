package seq

import "bytes"

// AppendPrefix appends the first size bytes of the encoded entries.
func (s *Seq) AppendPrefix(dst []byte, size int) []byte {
	s.root.leaves(func(leaf []byte) bool {
		n := min(len(leaf), size)
		dst = append(dst, leaf[:n]...)
		size -= n
		return size > 0
	})
	return dst
}

// HasPrefix reports whether the encoded entries begin with some bytes. It compares whole leaves, which is far faster than a walk.
func (s *Seq) HasPrefix(encoded []byte) bool {
	s.root.leaves(func(leaf []byte) bool {
		n := min(len(leaf), len(encoded))
		if !bytes.Equal(leaf[:n], encoded[:n]) {
			return false
		}
		encoded = encoded[n:]
		return len(encoded) > 0
	})
	return len(encoded) == 0
}

// leaves visits the leaves below a node in their order, until visit returns false.
func (n *node) leaves(visit func(leaf []byte) bool) bool {
	if n.children == nil {
		return visit(n.leaf)
	}
	for _, c := range n.children {
		if !c.node.leaves(visit) {
			return false
		}
	}
	return true
}
