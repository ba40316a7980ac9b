package seq

import (
	"bytes"
	"slices"
	"sort"
)

// Action is the effect of an edit on the entry with its key.
type Action uint8

// The actions.
const (
	Keep   Action = iota // the entry stays as it is, or stays absent
	Put                  // the entry gets a value
	Remove               // the entry disappears, or stays absent
)

// Rule decides an edit. old is the present value of the edit's key, if that key is found. The
// returned value counts only for Put.
type Rule func(edit Entry, old []byte, found bool) (value []byte, action Action)

// Merge returns the result of edits to a sequence that is sorted by [bytes.Compare]. The edits
// have the same order, and may repeat a key. The rule sees each of them once, after the effect
// of the earlier ones. Merge copies every changed node once, and shares all others. The joiner
// may be nil.
func (s *Seq) Merge(edits []Entry, rule Rule, joiner Joiner) Seq {
	m := merger{rule: rule, writer: leafWriter{joiner: joiner}}
	if s.root.children != nil {
		return s.withRoots(m.inner(nil, childOf(new(s.root)), edits))
	}
	if !m.leaf(&s.root, edits) {
		return *s
	}
	m.writer.closeLeaf()
	return s.withRoots(m.writer.leaves)
}

// merger is the state of one call of Merge.
type merger struct {
	rule   Rule
	writer leafWriter // collects the new children of one parent of leaves
}

// inner appends the nodes that replace an inner node to dst. They have its height.
func (m *merger) inner(dst []child, parent child, edits []Entry) []child {
	old := parent.node.children
	overLeaves := old[0].node.children == nil
	var children []child
	if overLeaves {
		loadNodes(old)
	}
	done := 0 // children of old that need no further work
	for k := 0; len(edits) > 0; k++ {
		key := edits[0].Key
		further, _ := childWith(old[k:], key, prefixAt(key, 0, len(key)))
		k += further
		n := len(edits)
		if k+1 < len(old) {
			n = countBefore(edits, &old[k+1])
		}
		if overLeaves {
			m.share(old[done:k])
			done = k
			if m.leaf(old[k].node, edits[:n]) {
				done++
			}
		} else {
			children = m.inner(append(children, old[done:k]...), old[k], edits[:n])
			done = k + 1
		}
		edits = edits[n:]
	}
	if overLeaves {
		m.writer.closeLeaf()
		children, m.writer.leaves = m.writer.leaves, m.writer.leaves[:0]
	}
	children = append(children, old[done:]...)
	if slices.Equal(children, old) {
		return append(dst, parent)
	}
	return appendParents(dst, merge(children, nil))
}

// share passes unchanged leaves to the writer.
func (m *merger) share(leaves []child) {
	if len(leaves) > 0 {
		m.writer.closeLeaf()
		m.writer.leaves = append(m.writer.leaves, leaves...)
	}
}

// leaf gives the writer the edited entries of a leaf. If no edit changes the leaf, it writes
// nothing and returns false.
func (m *merger) leaf(n *node, edits []Entry) (changed bool) {
	var at, index int         // of the next old entry
	var written, nWritten int // the same for the first one that the writer has not seen
	load(n.leaf)
	for len(edits) > 0 {
		key := edits[0].Key
		start, passed, value, next := seek(n.leaf, at, key)
		at, index = start, index+passed
		found := next > 0
		exists, put := found, false
		for more := true; more; more = len(edits) > 0 && bytes.Equal(edits[0].Key, key) {
			switch newValue, action := m.rule(edits[0], value, exists); action {
			case Put:
				value, exists, put = newValue, true, true
			case Remove:
				value, exists = nil, false
			}
			edits = edits[1:]
		}
		if exists == found && (!exists || !put) {
			continue
		}
		m.writer.addEncoded(n.leaf[written:at], index-nWritten)
		if exists {
			m.writer.add(key, value)
		}
		if found {
			at, index = next, index+1
		}
		changed, written, nWritten = true, at, index
	}
	if changed {
		m.writer.addEncoded(n.leaf[written:], n.count-nWritten)
	}
	return changed
}

func (n *node) firstKey() []byte {
	k, v, _ := bounds(n.leaf, 0)
	return n.leaf[k:v]
}

// countBefore counts the edits before a child, in a time that follows from their number.
func countBefore(edits []Entry, c *child) int {
	before := func(i int) bool { return c.follows(edits[i].Key, prefixAt(edits[i].Key, 0, len(edits[i].Key))) }
	bound := 1
	for bound < len(edits) && before(bound) {
		bound *= 2
	}
	return bound/2 + sort.Search(min(bound, len(edits))-bound/2, func(i int) bool { return !before(bound/2 + i) })
}
