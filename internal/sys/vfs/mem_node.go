package vfs

import (
	"maps"
	"slices"
	"syscall"
)

// Inode identifies a file or directory of a [Mem]. A Mem never reuses a number.
type Inode uint64

// node is a file or a directory. cache is medium with all pending changes, unless a sync
// has failed.
type node struct {
	id      Inode
	cache   content // visible to processes
	medium  content // durable
	pending []change
	lock    *memFile // holds the lock while it is open
}

// content is the names of a directory, or the bytes of a file.
type content struct {
	names map[string]*node // nil for a file
	data  []byte
}

// change is the effect of one operation on one node.
type change struct {
	seq int // number of the operation

	names map[string]*node // a nil node removes the name
	moved *node            // the new directory, if a rename removes the name

	off      int64
	data     []byte
	truncate bool // off is the new size
}

func (c change) end() int64 { return c.off + int64(len(c.data)) }

func (c content) clone() content { return content{maps.Clone(c.names), slices.Clone(c.data)} }

func (c *content) apply(changes ...change) {
	for _, ch := range changes {
		for name, n := range ch.names {
			c.names[name] = n
			if n == nil {
				delete(c.names, name)
			}
		}
		if grow := ch.end() - int64(len(c.data)); grow > 0 {
			c.data = append(c.data, make([]byte, grow)...)
		}
		copy(c.data[ch.off:], ch.data)
		if ch.truncate {
			c.data = c.data[:ch.off]
		}
	}
}

func (m *Mem) newNode(dir bool) *node {
	m.last++
	n := &node{id: m.last}
	if dir {
		n.cache.names, n.medium.names = map[string]*node{}, map[string]*node{}
	}
	if m.inodes != nil {
		m.inodes[n.id] = n
	}
	return n
}

func (n *node) isDir() bool { return n != nil && n.cache.names != nil }
func (n *node) size() int64 { return int64(len(n.cache.data)) }

// expect returns an error unless n exists and has the given type.
func (n *node) expect(dir bool) error {
	switch {
	case n == nil:
		return syscall.ENOENT
	case n.isDir() == dir:
		return nil
	case dir:
		return syscall.ENOTDIR
	}
	return syscall.EISDIR
}

// apply executes and records a valid operation. n is the target of a write, truncation or
// sync. Every change of the disk passes through apply.
func (m *Mem) apply(op Op, n *node) {
	add := func(n *node, c change) {
		c.seq = m.seq
		n.cache.apply(c)
		n.pending = append(n.pending, c)
	}
	var p resolvedPath
	if n != nil {
		op.Inode = n.id
	} else {
		p, _ = m.resolve(op.Path)
	}
	switch op.Kind {
	case OpCreate, OpMkdir:
		add(p.dir, change{names: map[string]*node{p.name: m.newNode(op.Kind == OpMkdir)}})
	case OpRemove:
		add(p.dir, change{names: map[string]*node{p.name: nil}})
	case OpRename:
		if old, _ := m.resolve(op.From); old.dir != p.dir {
			add(p.dir, change{names: map[string]*node{p.name: old.node}})
			add(old.dir, change{names: map[string]*node{old.name: nil}, moved: p.dir})
		} else if old.name != p.name {
			add(p.dir, change{names: map[string]*node{old.name: nil, p.name: old.node}})
		}
	case OpWrite, OpTruncate:
		add(n, change{off: op.Off, data: op.Data, truncate: op.Kind == OpTruncate})
	case OpSync, OpSyncDir:
		n.sync()
	case OpFailedSync:
		n.pending = nil
	case OpDropCaches:
		for _, n := range m.root.reachable(true) {
			n.cache = n.medium.clone()
			n.cache.apply(n.pending...)
		}
	case OpPowerCut:
		m.root = m.newCut(op.Variant).survivor(m.root)
	}
	m.seq++
	if m.ops != nil {
		m.ops = append(m.ops, op)
	}
}

func (n *node) sync() {
	for _, c := range n.pending {
		if c.moved != nil {
			c.moved.syncOne(c.seq)
		}
	}
	n.medium.apply(n.pending...)
	n.pending = nil
}

// syncOne makes only one change of a directory durable.
func (n *node) syncOne(seq int) {
	i := slices.IndexFunc(n.pending, func(c change) bool { return c.seq == seq })
	if i < 0 {
		return
	}
	n.medium.apply(n.pending[i])
	for name := range n.pending[i].names {
		for _, earlier := range n.pending[:i] { // they must not undo it
			delete(earlier.names, name)
		}
	}
	n.pending = slices.Delete(n.pending, i, i+1)
}

// reachable returns n and the nodes below it, in any order. With afterCut it includes the
// nodes whose names a power cut may restore.
func (n *node) reachable(afterCut bool) []*node {
	out, seen := []*node{n}, map[*node]bool{n: true, nil: true}
	add := func(names map[string]*node) {
		for _, child := range names {
			if !seen[child] {
				out, seen[child] = append(out, child), true
			}
		}
	}
	for i := 0; i < len(out); i++ {
		add(out[i].cache.names)
		if afterCut {
			add(out[i].medium.names)
			for _, c := range out[i].pending {
				add(c.names)
			}
		}
	}
	return out
}
