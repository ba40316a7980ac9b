package seq

import (
	"bytes"
	"encoding/binary"
	"sort"
)

// A prefix is a number with the first prefixBytes of a key in its highest bytes, and zeros after
// them. Keys with different prefixes have the order of their prefixes.
const (
	prefixBytes = 7
	cacheLine   = 64 // bytes
)

// prefixAt returns the prefix of the key b[from:to].
func prefixAt(b []byte, from, to int) uint64 {
	if to-from >= prefixBytes && from+8 <= len(b) {
		return binary.BigEndian.Uint64(b[from:]) &^ 0xff
	}
	return shortPrefix(b[from:to])
}

func shortPrefix(key []byte) (prefix uint64) {
	for i := range min(len(key), prefixBytes) {
		prefix |= uint64(key[i]) << (56 - 8*i)
	}
	return prefix
}

func (c *child) prefix() uint64 { return c.head &^ marks }

func (n *node) firstPrefix() uint64 {
	if n.children != nil {
		return n.children[0].prefix()
	}
	key, value, _ := bounds(n.leaf, 0)
	return prefixAt(n.leaf, key, value)
}

// Search returns the index of the first entry at or after a key, in a sequence sorted by
// [bytes.Compare]. If that entry has the key, Search also returns its value.
func (s *Seq) Search(key []byte) (index int, value []byte, found bool) {
	n, prefix := &s.root, prefixAt(key, 0, len(key))
	for n.children != nil {
		k, before := childWith(n.children, key, prefix)
		n, index = n.children[k].node, index+before
	}
	load(n.leaf)
	_, passed, value, end := seek(n.leaf, 0, key)
	return index + passed, value, end > 0
}

// seek passes the entries of a leaf from an offset on that precede a key. It returns the offset of
// the next entry, and the number of passed ones. If that entry has the key, seek also returns its
// value and its end. Otherwise end is 0.
func seek(leaf []byte, from int, key []byte) (at, passed int, value []byte, end int) {
	prefix := prefixAt(key, 0, len(key))
	for at = from; at < len(leaf); at, passed = end, passed+1 {
		k, keyLen, valueLen := at+2, int(leaf[at]), int(leaf[at+1])
		v := k + keyLen
		end = v + valueLen
		if keyLen|valueLen >= 0x80 { // the compiler does not inline bounds
			k, v, end = bounds(leaf, at)
		}
		other := prefixAt(leaf, k, v)
		if other < prefix {
			continue
		}
		if other > prefix {
			break
		}
		order := bytes.Compare(leaf[k:v], key)
		if order == 0 {
			return at, passed, leaf[v:end:end], end
		}
		if order > 0 {
			break
		}
	}
	return at, passed, nil, 0
}

// follows reports whether the first key of a child comes after a key with a prefix.
func (c *child) follows(key []byte, prefix uint64) bool {
	if c.prefix() != prefix {
		return c.prefix() > prefix
	}
	return bytes.Compare(c.node.firstKey(), key) > 0
}

// childWith returns the child to which a key belongs, and the number of entries before that child.
func childWith(children []child, key []byte, prefix uint64) (k, before int) {
	for k+1 < len(children) && children[k+1].head < prefix {
		before += children[k].count
		k++
	}
	later := children[k+1:]
	if len(later) == 0 || later[0].prefix() > prefix {
		return k, before
	}
	more := sort.Search(len(later), func(i int) bool { return later[i].follows(key, prefix) })
	for _, c := range children[k : k+more] {
		before += c.count
	}
	return k + more, before
}

// load reads a byte from each cache line of a leaf, so that the processor waits for all lines at
// once. A walk from entry to entry would wait for one after another. The result only keeps the
// compiler from removing the loads.
//
//go:noinline
func load(leaf []byte) (sum byte) {
	leaf = leaf[:min(len(leaf), LeafBytes)]
	for at := 0; at < len(leaf); at += cacheLine {
		sum += leaf[at]
	}
	return sum
}

// loadNodes is [load] for the nodes of children.
//
//go:noinline
func loadNodes(children []child) (sum int) {
	for i := range children {
		sum += children[i].node.bytes
	}
	return sum
}

// SearchFunc is Search for another order. No two keys may be equal in it.
func (s *Seq) SearchFunc(key []byte, compare func(a, b []byte) int) (index int, value []byte, found bool) {
	n := &s.root
	for n.children != nil {
		later := n.children[1:]
		k := sort.Search(len(later), func(i int) bool {
			first, _ := entryAt(later[i].node.leaf, 0)
			return compare(first.Key, key) > 0
		})
		for _, c := range n.children[:k] {
			index += c.count
		}
		n = n.children[k].node
	}
	for at := 0; at < len(n.leaf); index++ {
		k, v, end := bounds(n.leaf, at)
		switch order := compare(n.leaf[k:v], key); {
		case order == 0:
			return index, n.leaf[v:end:end], true
		case order > 0:
			return index, nil, false
		}
		at = end
	}
	return index, nil, false
}
