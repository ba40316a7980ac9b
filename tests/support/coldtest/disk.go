// Package coldtest has value files in memory, for tests.
package coldtest

import (
	"bytes"
	"crypto/sha256"
	"io/fs"
	"sync"
	"sync/atomic"

	"diskv/internal/state/cold"
)

// Disk is a [cold.Disk] that never removes a file. The zero value is ready.
type Disk struct {
	Reads    atomic.Int64 // calls of ReadAt
	Uses     atomic.Int64 // that are not released
	WriteErr error        // fails each Finish

	files sync.Map // the content by id
}

// Open implements [cold.Disk].
func (d *Disk) Open(info cold.FileInfo) (cold.File, error) {
	content, ok := d.files.Load(info.ID)
	if !ok {
		return nil, fs.ErrNotExist
	}
	d.Uses.Add(1)
	return &file{disk: d, info: info, content: content.([]byte)}, nil
}

// Create implements [cold.Disk].
func (d *Disk) Create() (cold.Writer, error) { return &writer{disk: d}, nil }

// Damage flips a bit in the first occurrence of some bytes in each file. No read may be under way.
func (d *Disk) Damage(part []byte) {
	for _, content := range d.files.Range {
		b := content.([]byte)
		if at := bytes.Index(b, part); at >= 0 {
			b[at] ^= 1
		}
	}
}

type writer struct {
	disk    *Disk
	content []byte
}

func (w *writer) Append(value []byte) (int64, error) {
	w.content = append(w.content, value...)
	return int64(len(w.content) - len(value)), nil
}

func (w *writer) Finish() (cold.File, error) {
	if w.disk.WriteErr != nil {
		return nil, w.disk.WriteErr
	}
	digest := sha256.Sum256(w.content)
	info := cold.FileInfo{ID: cold.FileID(digest[:]), Size: int64(len(w.content))}
	w.disk.files.Store(info.ID, w.content)
	return w.disk.Open(info)
}

func (*writer) Abort() {}

type file struct {
	disk    *Disk
	info    cold.FileInfo
	content []byte
	damaged atomic.Bool
}

func (f *file) ReadAt(p []byte, offset int64) (int, error) {
	f.disk.Reads.Add(1)
	return bytes.NewReader(f.content).ReadAt(p, offset)
}

func (f *file) Patch(value []byte, offset int64) error {
	copy(f.content[offset:], value)
	return nil
}

func (f *file) Info() cold.FileInfo { return f.info }
func (*file) ReadAhead(_, _ int64)  {}
func (f *file) MarkDamaged(error)   { f.damaged.Store(true) }
func (f *file) Damaged() bool       { return f.damaged.Load() }
func (f *file) Release()            { f.disk.Uses.Add(-1) }
