package seq

import "slices"

// childBytes is the size of a child in an inner node.
const childBytes = 24

// Unshared estimates the bytes of old that the sequence next does not share. It serves accounts
// of memory only, because it depends on the shapes of the trees.
//
// Each visited node takes one from effort. When that is used up, all unvisited nodes count.
func Unshared(old, next *Seq, effort *int) (bytes int) {
	if old == next {
		return 0
	}
	ours, theirs := []*node{&old.root}, []*node{&next.root}
	for levels := next.root.height() - old.root.height(); len(ours) > 0 && ours[0].children != nil && *effort > 0; {
		if levels >= 0 {
			theirs = childrenOf(theirs)
		}
		if levels <= 0 {
			ours = childrenOf(ours)
			bytes += childBytes * len(ours)
		}
		levels -= max(min(levels, 1), -1)
		*effort -= len(ours) + len(theirs)
		ours, theirs = withoutCommon(ours, theirs)
	}
	for _, n := range ours {
		bytes += n.bytes
	}
	return bytes
}

// height returns the number of levels below a node.
func (n *node) height() (levels int) {
	for ; n.children != nil; n = n.children[0].node {
		levels++
	}
	return levels
}

func childrenOf(nodes []*node) []*node {
	all := make([]*node, 0, fanout*len(nodes))
	for _, n := range nodes {
		for _, c := range n.children {
			all = append(all, c.node)
		}
	}
	return all
}

// withoutCommon removes the nodes that both lists have. After a single edit they are at the ends.
func withoutCommon(a, b []*node) (onlyA, onlyB []*node) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	common := make(map[*node]bool, len(b))
	for _, n := range b {
		common[n] = false
	}
	a = slices.DeleteFunc(a, func(n *node) bool {
		_, both := common[n]
		if both {
			common[n] = true
		}
		return both
	})
	return a, slices.DeleteFunc(b, func(n *node) bool { return common[n] })
}
