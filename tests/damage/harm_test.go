package damage

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

// fileKind is a kind of file in a data directory.
type fileKind struct {
	name, pattern string
	holdsVote     bool // a member that starts without it has lost its disk
}

var files = []fileKind{
	{"values", "snapshot/*.values", false},
	{"snapshot", "snapshot/*.snap", true},
	{"log", "wal/*/*[0-9]", true},
	{"MANIFEST", "wal/MANIFEST", true},
	{"IDENTITY", "IDENTITY", true},
	{"PEERS", "PEERS", false},
}

var valueFile = files[0]

// locate returns the place of a text in a value file, or else the middle of the last file of the kind that has content.
func (k fileKind) locate(t *testing.T, dir, text string) (path string, offset int64) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, k.pattern))
	for _, path := range slices.Backward(paths) {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		written := len(bytes.TrimRight(content, "\x00")) // the log has zeros in advance
		if k != valueFile && written > 0 {
			return path, int64(written / 2)
		}
		if at := bytes.Index(content, []byte(text)); k == valueFile && at >= 0 {
			return path, int64(at)
		}
	}
	require.FailNow(t, "no file to damage", "%s in %s", k.pattern, dir)
	return "", 0
}

// damageKind is a way to damage a file at an offset.
type damageKind struct {
	name  string
	local bool // it leaves the other values of the file intact
	apply func(t *testing.T, disk *sectors, path string, offset int64)
}

var damages = []damageKind{
	{"flipped", true, flip},
	{"short", false, shorten},
	{"missing", false, remove},
	{"unreadable", true, spoilSector},
}

// flip keeps the date of the file, as a disk does.
func flip(t *testing.T, _ *sectors, path string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	defer f.Close()
	before, err := f.Stat()
	require.NoError(t, err)
	b := make([]byte, 1)
	_, err = f.ReadAt(b, offset)
	require.NoError(t, err)
	b[0] ^= 1
	_, err = f.WriteAt(b, offset)
	require.NoError(t, err)
	require.NoError(t, os.Chtimes(path, time.Time{}, before.ModTime()))
}

func shorten(t *testing.T, _ *sectors, path string, offset int64) {
	t.Helper()
	require.NoError(t, os.Truncate(path, offset))
}

func remove(t *testing.T, _ *sectors, path string, _ int64) {
	t.Helper()
	require.NoError(t, os.Remove(path))
}

func spoilSector(t *testing.T, disk *sectors, path string, offset int64) {
	t.Helper()
	f, err := os.Open(path) // keeps the inode from being used again
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	info, err := f.Stat()
	require.NoError(t, err)
	disk.mu.Lock()
	defer disk.mu.Unlock()
	disk.badFile = info
	disk.badAt = offset / sectorBytes * sectorBytes
}

const sectorBytes = 4096

// sectors is a disk with up to one bad sector, which moves with its file and never heals.
type sectors struct {
	vfs.FS

	mu      sync.Mutex
	badFile fs.FileInfo // nil: none
	badAt   int64
}

func (s *sectors) OpenFile(path string, flag int) (vfs.File, error) {
	f, err := s.FS.OpenFile(path, flag)
	if err != nil {
		return nil, err
	}
	return fileOnSectors{f, s, path}, nil
}

func (s *sectors) fails(f vfs.File, offset int64, length int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.badFile == nil || offset >= s.badAt+sectorBytes || offset+int64(length) <= s.badAt {
		return false
	}
	info, err := f.Stat()
	return err == nil && os.SameFile(info, s.badFile)
}

type fileOnSectors struct {
	vfs.File
	disk *sectors
	path string
}

func (f fileOnSectors) ReadAt(b []byte, offset int64) (int, error) {
	if f.disk.fails(f.File, offset, len(b)) {
		return 0, &fs.PathError{Op: "read", Path: f.path, Err: syscall.EIO}
	}
	return f.File.ReadAt(b, offset)
}
