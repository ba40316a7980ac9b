package seq

import "slices"

// Join returns the entries of s followed by those of next, in the form of s. It shares the nodes of both, so its time
// grows only with their heights. No [Editor] may own these nodes.
func (s *Seq) Join(next *Seq) Seq {
	left, right := s.root, next.root
	switch {
	case right.count == 0:
		return Seq{root: left, Form: s.Form}
	case left.count == 0:
		return Seq{root: right, Form: s.Form}
	}
	return s.withRoots(join(&left, &right, left.height()-right.height()))
}

// join returns the nodes that replace two neighbours, with the height of the taller one. left is taller by some levels.
func join(left, right *node, levels int) []child {
	var children []child
	switch last := len(left.children) - 1; {
	case levels > 0:
		children = slices.Concat(left.children[:last], join(left.children[last].node, right, levels-1))
	case levels < 0:
		children = slices.Concat(join(left, right.children[0].node, levels+1), right.children[1:])
	default:
		return merge([]child{childOf(left), childOf(right)}, nil)
	}
	return appendParents(nil, merge(children, nil))
}

// Apart returns the entries of two versions of a sequence, without the nodes that both share. The result depends on
// the shapes of the trees, so it serves only tools. A few edits of a large sequence take little time.
func Apart(old, next *Seq) (onlyOld, onlyNext []Entry) {
	ours, theirs := []*node{&old.root}, []*node{&next.root}
	oldHeight, nextHeight := old.root.height(), next.root.height()
	for height := max(oldHeight, nextHeight); height > 0; height-- {
		if height <= oldHeight {
			ours = childrenOf(ours)
		}
		if height <= nextHeight {
			theirs = childrenOf(theirs)
		}
		ours, theirs = withoutCommon(ours, theirs)
	}
	return entriesOf(ours), entriesOf(theirs)
}

func entriesOf(leaves []*node) (entries []Entry) {
	for _, n := range leaves {
		n.forward(0, 0, n.count, func(_ int, e Entry) bool {
			entries = append(entries, e)
			return true
		})
	}
	return entries
}
