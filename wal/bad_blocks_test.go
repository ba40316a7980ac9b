package wal

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

// badByte is a file system that cannot read one byte of a file.
type badByte struct {
	vfs.FS
	path   string
	offset int64
}

func (b badByte) OpenFile(path string, flag int) (vfs.File, error) {
	f, err := b.FS.OpenFile(path, flag)
	if err != nil || path != b.path {
		return f, err
	}
	return badByteFile{f, b.offset}, nil
}

type badByteFile struct {
	vfs.File
	offset int64
}

func (f badByteFile) ReadAt(b []byte, offset int64) (int, error) {
	if offset <= f.offset && f.offset < offset+int64(len(b)) {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(b, offset)
}

// pages returns a log on a disk in memory, with ten durable records of about a page each.
func pages(t *testing.T, disk vfs.FS) *Log {
	t.Helper()
	o := quiet()
	o.FS = disk
	o.SegmentBytes = 1 << 20
	acks := watch(&o)
	l, err := Create("wal", 1, []byte("s"), o)
	require.NoError(t, err)
	for i := range uint64(10) {
		last := l.Append([]Record{data(i+1, strings.Repeat("x", 4000))})
		require.True(t, acks.wait(last))
	}
	return l
}

func TestScanReadsAroundABadBlock(t *testing.T) {
	mem := vfs.NewMem()
	require.NoError(t, pages(t, mem).Close())
	o := quiet()
	o.FS = badByte{mem, segmentPath("wal", 1), 8 * 4096}

	_, _, err := Open("wal", o, func(Record) error { return nil })
	require.ErrorIs(t, err, syscall.EIO)
	require.NotErrorAs(t, err, new(*CorruptionError), "the error may pass")

	report, err := Scan(o.FS, "wal", nil)
	require.ErrorAs(t, err, new(*CorruptionError))
	require.ErrorContains(t, err, "the disk cannot read the block at offset 32768")
	require.EqualValues(t, 8, report.LastIndex)
}

func TestEndWithABadBlockIsNeverTorn(t *testing.T) {
	mem := vfs.NewMem()
	l := pages(t, mem)
	crashed := mem.CrashClone(vfs.Variant{Kind: vfs.Dropped})
	require.NoError(t, l.Close())
	path := segmentPath("wal", 1)
	content, err := vfs.ReadFile(crashed, path)
	require.NoError(t, err)
	require.NoError(t, vfs.WriteFile(crashed, path, append(trimZeros(content), make([]byte, 4*4096)...)))
	o := quiet()
	o.FS = badByte{crashed, path, 12 * 4096}

	_, err = Repair("wal", o, false)
	require.ErrorIs(t, err, ErrSuspect)
	report, err := Repair("wal", o, true)
	require.NoError(t, err)
	require.EqualValues(t, 10, report.LastIndex)
}

func TestPowerCutInTheRewriteOfASoundLog(t *testing.T) {
	mem := vfs.NewMem()
	var crashes []*vfs.Mem
	rewriting := false
	old := pages(t, vfs.Hook(func(op *vfs.Op) error {
		if rewriting && op.Kind != vfs.OpRead {
			crashes = append(crashes, mem.CrashClone(vfs.Variant{Kind: vfs.Dropped}))
		}
		return nil
	}).FS(mem))
	require.NoError(t, old.Seal())
	rewriting = true
	next, err := old.rewrite([]byte("s"), []Record{data(11, "new")})
	require.NoError(t, err)
	rewriting = false
	next.start()
	require.False(t, hasSuccessorMark(mem.CrashClone(vfs.Variant{Kind: vfs.Dropped}), "wal", next.firstOpened))
	require.NoError(t, next.Close())

	for _, disk := range crashes {
		o := quiet()
		o.FS = disk
		l, report, err := Open("wal", o, func(Record) error { return nil })
		require.NoError(t, err)
		require.GreaterOrEqual(t, report.LastIndex, uint64(10))
		require.NoError(t, l.Close())
	}
}
