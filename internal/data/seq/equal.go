package seq

import "bytes"

// EqualValues reports whether n entries of a from index i on have the values of those of b from index j on.
// It skips the nodes that both share.
func EqualValues(a *Seq, i int, b *Seq, j, n int) bool {
	a.check(i, i+n)
	b.check(j, j+n)
	for at := 0; at < n; {
		shared := sharedEntries(&a.root, i+at, &b.root, j+at)
		if shared == 0 && !bytes.Equal(a.At(i+at).Value, b.At(j+at).Value) {
			return false
		}
		at += max(shared, 1)
	}
	return true
}

// sharedEntries returns a number of entries from two indexes on that lie in the same nodes.
func sharedEntries(a *node, i int, b *node, j int) (n int) {
	if a.children == nil || b.children == nil {
		return 0
	}
	x, i := a.locate(i)
	y, j := b.locate(j)
	as, bs := a.children[x:], b.children[y:]
	if i != j || as[0].node != bs[0].node {
		return sharedEntries(as[0].node, i, bs[0].node, j)
	}
	for k := 0; k < min(len(as), len(bs)) && as[k].node == bs[k].node; k++ {
		n += as[k].count
	}
	return n - i
}
