package vfs

import (
	"iter"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// NewRecorder returns an empty disk that records all its changes. A test runs its workload
// once, and then cuts the power after every step:
//
//	for _, disk := range vfs.Replay(recorder.Recording()) {
//		for _, v := range disk.Variants(rng, 2) {
//			check(disk.CrashClone(v))
//		}
//	}
func NewRecorder() *Mem {
	m := NewMem()
	m.ops = []Op{}
	return m
}

// Recording returns the recorded operations, which the caller must not change.
func (m *Mem) Recording() []Op {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clip(m.ops)
}

// Position returns the number of recorded operations.
func (m *Mem) Position() int { return len(m.Recording()) }

// Replay yields each position of a recording from 0 to len(ops), with the disk at that
// position. The disk is the same one each time, so a caller that changes it must stop.
func Replay(ops []Op) iter.Seq2[int, *Mem] {
	return func(yield func(int, *Mem) bool) {
		m := NewMem()
		m.inodes = map[Inode]*node{m.root.id: m.root}
		for i := 0; yield(i, m) && i < len(ops); i++ {
			m.apply(ops[i], m.inodes[ops[i].Inode])
		}
	}
}

// Tree is the content of the files below a directory, by relative path. The paths of
// directories end in a slash.
type Tree map[string]string

// ReadTree reads everything below dir.
func ReadTree(fsys FS, dir string) (Tree, error) {
	t := Tree{}
	return t, t.read(fsys, dir, "")
}

func (t Tree) read(fsys FS, root, dir string) error {
	entries, err := fsys.ReadDir(filepath.Join(root, dir))
	for i := 0; err == nil && i < len(entries); i++ {
		var content []byte
		name := dir + entries[i].Name()
		if entries[i].IsDir() {
			name += "/"
			err = t.read(fsys, root, name)
		} else {
			content, err = ReadFile(fsys, filepath.Join(root, name))
		}
		t[name] = string(content)
	}
	return err
}

// Write durably writes the tree into dir, and creates dir if necessary.
func (t Tree) Write(fsys FS, dir string) error {
	err := MkdirAll(fsys, dir)
	for _, name := range slices.Sorted(maps.Keys(t)) {
		switch path := filepath.Join(dir, name); {
		case err != nil:
			return err
		case strings.HasSuffix(name, "/"):
			err = MkdirAll(fsys, path)
		default:
			err = WriteFile(fsys, path, []byte(t[name]))
		}
	}
	return err
}
