package seq

import "bytes"

// Difference is a key whose entry differs between two sequences.
type Difference struct {
	Key           []byte
	Old, New      []byte // the values
	InOld, InNext bool
}

// Diff calls visit for each difference between two sequences that are sorted by distinct keys, in
// the order of the keys. It skips the nodes that both share, so a few edits of a large sequence
// take little time. It calls pace with the size of each leaf that it reads, and ends when that
// returns false. Only these calls depend on the shapes of the trees.
func Diff(old, next *Seq, pace func(bytes int) bool, visit func(Difference)) {
	a := frontier{nodes: append(make([]*node, 0, 4*fanout), &old.root)}
	b := frontier{nodes: append(make([]*node, 0, 4*fanout), &next.root)}
	for {
		if len(a.leaf) == 0 && len(b.leaf) == 0 {
			skipShared(&a, &b)
		}
		if opened := a.open() + b.open(); opened > 0 && !pace(opened) {
			return
		}
		order := 0
		switch {
		case len(a.leaf) == 0 && len(b.leaf) == 0:
			return
		case len(a.leaf) == 0:
			order = 1
		case len(b.leaf) == 0:
			order = -1
		default:
			order = bytes.Compare(a.key(), b.key())
		}
		d := Difference{InOld: order <= 0, InNext: order >= 0}
		if d.InOld {
			d.Key, d.Old = a.take()
		}
		if d.InNext {
			d.Key, d.New = b.take()
		}
		if order != 0 || !bytes.Equal(d.Old, d.New) {
			visit(d)
		}
	}
}

// frontier is the unread part of a sequence.
type frontier struct {
	leaf  []byte  // the rest of the present leaf
	nodes []*node // follow it, the next one last
}

func (f *frontier) top() *node { return f.nodes[len(f.nodes)-1] }

// descend replaces the next node by its children, or makes it the present leaf.
func (f *frontier) descend() {
	n := f.top()
	f.nodes = f.nodes[:len(f.nodes)-1]
	if n.children == nil {
		f.leaf = n.leaf
	}
	for i := len(n.children) - 1; i >= 0; i-- {
		f.nodes = append(f.nodes, n.children[i].node)
	}
}

// open finds the next leaf if the present one is used up, and returns the size of a new one.
func (f *frontier) open() (size int) {
	for len(f.leaf) == 0 && len(f.nodes) > 0 {
		f.descend()
		size = len(f.leaf)
	}
	return size
}

func (f *frontier) key() []byte {
	key, value, _ := bounds(f.leaf, 0)
	return f.leaf[key:value]
}

func (f *frontier) take() (key, value []byte) {
	e, end := entryAt(f.leaf, 0)
	f.leaf = f.leaf[end:]
	return e.Key, e.Value
}

// skipShared drops equal nodes from both frontiers, until two different leaves are next.
func skipShared(a, b *frontier) {
	for len(a.nodes) > 0 && len(b.nodes) > 0 {
		switch x, y := a.top(), b.top(); {
		case x == y:
			a.nodes, b.nodes = a.nodes[:len(a.nodes)-1], b.nodes[:len(b.nodes)-1]
		case x.children != nil && (y.children == nil || x.count >= y.count):
			a.descend()
		case y.children != nil:
			b.descend()
		default:
			return
		}
	}
}
