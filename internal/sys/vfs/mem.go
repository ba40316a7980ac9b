package vfs

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// Mem is a disk in memory that can lose power. It uses no clock, and no randomness except
// from seeds. It has no links, modes or times, and relative paths begin at its root.
//
// Mem makes the same assumptions about a disk as diskv (docs/dev/format.md), and no others:
//
//   - A sync of a file makes its content and length durable, but not its name. A sync of
//     a directory makes its names durable, but not the content of its files.
//   - Each unsynced write, truncation or change of names may survive or not,
//     independently of all others.
//   - A write may survive in part, with any set of its sectors and any length up to the
//     full one. Each sector is either old or new. Unwritten bytes read as zeros.
//   - Once a truncation is durable, the bytes that it removed never return.
//   - A rename within a directory is atomic. A rename to another directory may leave both
//     names, but never none. A sync of the old directory also makes the new name durable.
//   - A failed sync loses its writes: no later sync makes them durable. Processes still
//     see them until the power fails or the cache is dropped.
type Mem struct {
	mu       sync.Mutex
	root     *node // a power cut replaces all nodes
	last     Inode
	seq      int // number of changes so far
	off      bool
	capacity int64 // in bytes; negative means no limit

	ops    []Op            // nil unless the disk records
	inodes map[Inode]*node // nil unless the disk replays a recording
}

// NewMem returns an empty disk.
func NewMem() *Mem {
	m := &Mem{capacity: -1}
	m.root = m.newNode(true)
	return m
}

// resolvedPath is what a path leads to.
type resolvedPath struct {
	dir  *node // nil for the root
	name string
	node *node // nil if the name does not exist
}

// resolve returns the place of a path whose directory exists.
func (m *Mem) resolve(path string) (resolvedPath, error) {
	if m.off {
		return resolvedPath{}, syscall.EIO
	}
	p := resolvedPath{node: m.root}
	for name := range strings.SplitSeq(filepath.Clean(path), "/") {
		if name == "" || name == "." {
			continue
		}
		if err := p.node.expect(true); err != nil {
			return resolvedPath{}, err
		}
		p = resolvedPath{dir: p.node, name: name, node: p.node.cache.names[name]}
	}
	return p, nil
}

// at calls do with the place of a path, under the mutex.
func (m *Mem) at(op, path string, do func(resolvedPath) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	p, err := m.resolve(path)
	if err == nil {
		err = do(p)
	}
	return pathError(op, path, err)
}

// OpenFile implements [FS].
func (m *Mem) OpenFile(path string, flag int) (f File, err error) {
	err = m.at("open", path, func(p resolvedPath) error {
		switch err := p.node.expect(false); {
		case p.node == nil && flag&os.O_CREATE != 0:
			m.apply(Op{Kind: OpCreate, Path: path}, nil)
		case p.node != nil && flag&os.O_EXCL != 0:
			return syscall.EEXIST
		case err != nil:
			return err
		case flag&os.O_TRUNC != 0:
			m.apply(Op{Kind: OpTruncate, Path: path}, p.node)
		}
		f = &memFile{m: m, root: m.root, node: p.dir.cache.names[p.name], path: path}
		return nil
	})
	return f, err
}

// Mkdir implements [FS].
func (m *Mem) Mkdir(path string) error {
	return m.at("mkdir", path, func(p resolvedPath) error {
		if p.node != nil {
			return syscall.EEXIST
		}
		m.apply(Op{Kind: OpMkdir, Path: path}, nil)
		return nil
	})
}

// Rename implements [FS]. Like os.Rename, it never replaces a directory.
func (m *Mem) Rename(from, to string) error {
	return m.at("rename", from, func(old resolvedPath) error {
		switch p, err := m.resolve(to); {
		case err != nil:
			return err
		case old.node == nil:
			return syscall.ENOENT
		case p.node.isDir():
			return syscall.EEXIST
		case slices.Contains(old.node.reachable(false), p.dir):
			return syscall.EINVAL
		case p.node != nil && old.node.isDir():
			return syscall.ENOTDIR
		}
		m.apply(Op{Kind: OpRename, From: from, Path: to}, nil)
		return nil
	})
}

// Remove implements [FS].
func (m *Mem) Remove(path string) error {
	return m.at("remove", path, func(p resolvedPath) error {
		switch {
		case p.node == nil:
			return syscall.ENOENT
		case len(p.node.cache.names) > 0 || p.dir == nil:
			return syscall.ENOTEMPTY
		}
		m.apply(Op{Kind: OpRemove, Path: path}, nil)
		return nil
	})
}

// Stat implements [FS]. The Sys method of the result returns an [Inode].
func (m *Mem) Stat(path string) (info fs.FileInfo, err error) {
	err = m.at("stat", path, func(p resolvedPath) error {
		if p.node == nil {
			return syscall.ENOENT
		}
		info = p.node.info(p.name)
		return nil
	})
	return info, err
}

// ReadDir implements [FS].
func (m *Mem) ReadDir(path string) (entries []fs.DirEntry, err error) {
	err = m.inDir("read directory", path, func(dir *node) {
		for _, name := range slices.Sorted(maps.Keys(dir.cache.names)) {
			entries = append(entries, fs.FileInfoToDirEntry(dir.cache.names[name].info(name)))
		}
	})
	return entries, err
}

// SyncDir implements [FS].
func (m *Mem) SyncDir(path string) error {
	return m.inDir("sync", path, func(dir *node) { m.apply(Op{Kind: OpSyncDir, Path: path}, dir) })
}

func (m *Mem) failSync(path string) {
	_ = m.inDir("sync", path, func(dir *node) { m.apply(Op{Kind: OpFailedSync, Path: path}, dir) })
}

// inDir calls do with an existing directory, under the mutex.
func (m *Mem) inDir(op, path string, do func(*node)) error {
	return m.at(op, path, func(p resolvedPath) error {
		err := p.node.expect(true)
		if err == nil {
			do(p.node)
		}
		return err
	})
}

// FreeBytes implements [FS].
func (m *Mem) FreeBytes(path string) (free int64, err error) {
	err = m.inDir("free space of", path, func(*node) { free = m.free() })
	return free, err
}

// SetFree limits the free space. Writes beyond it are cut short with ENOSPC, and removing
// files frees space. A negative number removes the limit.
func (m *Mem) SetFree(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = bytes
	if bytes >= 0 {
		m.capacity += m.used()
	}
}

func (m *Mem) free() int64 {
	if m.capacity < 0 {
		return 1 << 40
	}
	return max(0, m.capacity-m.used())
}

func (m *Mem) used() (bytes int64) {
	for _, n := range m.root.reachable(false) {
		bytes += n.size()
	}
	return bytes
}
