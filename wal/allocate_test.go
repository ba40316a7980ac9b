package wal

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/sys/vfs"
	"diskv/tests/support/size"
)

func TestPreallocationFollowsTheWrittenBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if runtime.GOOS != "linux" {
			t.Skip("only Linux preallocates")
		}
		dir := filepath.Join(tempDir(t), "wal")
		o := ahead()
		o.SegmentBytes = 5000
		a := watch(&o)
		l, err := Create(dir, testID, []byte("state 0"), o)
		require.NoError(t, err)
		sizes := func() (out []int64) {
			for n := uint64(1); n <= 3; n++ {
				info, err := os.Stat(segmentPath(dir, n))
				if err != nil {
					break
				}
				out = append(out, info.Size())
			}
			return out
		}
		ready(t, l)
		require.Equal(t, []int64{l.Bytes(), 0}, sizes(), "nothing was written yet")
		for i := uint64(1); l.Bytes() < 4700; i++ {
			before := l.Bytes()
			require.True(t, a.wait(l.Append([]Record{data(i, strings.Repeat("x", 100))})))
			require.LessOrEqual(t, sizes()[0], 2*l.Bytes())
			if i > 2 {
				require.GreaterOrEqual(t, sizes()[0], before)
			}
		}
		require.Equal(t, int64(5000), sizes()[0])
		l.Roll()
		ready(t, l)
		require.True(t, a.wait(l.Append([]Record{data(100, "two")})))
		var first int64
		eventually(t, func() bool { first = sizes()[0]; return first < 5000 }, "the log truncates a closed segment")
		ready(t, l)
		require.Greater(t, sizes()[2], int64(2500), "the next segment is as large as the recent writes")
		require.True(t, a.wait(l.Append([]Record{data(101, strings.Repeat("three", 2000))})), "a batch may be larger than a segment")
		require.NoError(t, l.Close())
		require.Equal(t, l.Bytes(), first+sizes()[1])
		require.Zero(t, sizes()[2])
		got, report := reopen(t, dir)
		require.True(t, report.CleanClose)

		// A power cut may undo the truncation, and the changes that are not in MANIFEST yet.
		require.NoError(t, os.Truncate(segmentPath(dir, 2), sizes()[1]+3000))
		again, report := reopen(t, dir)
		require.Equal(t, got, again)
		require.False(t, report.CleanClose)
		require.True(t, report.Rewritten)
		require.Nil(t, report.Cut)
	})
}

// An idle log gives up its preallocated bytes, and preallocates again at the next write.
func TestIdleLogTrimsItsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(tempDir(t), "wal")
		o := Options{idle: time.Millisecond, rest: 2 * time.Millisecond}
		a := watch(&o)
		l, err := Create(dir, testID, []byte("state 0"), o)
		require.NoError(t, err)
		for i := range uint64(3) {
			ready(t, l)
			require.True(t, a.wait(l.Append([]Record{data(i, "x")})))
			eventually(t, func() bool { return treeSize(t, dir) < 500 })
		}
		require.NoError(t, l.Close())
		got, report := reopen(t, dir)
		require.Len(t, got, 4)
		require.True(t, report.CleanClose)
	})
}

// On a full disk files grow with each write, and a failed preallocation leaves no bytes
// extra.
type fixedFree struct {
	vfs.FS
	bytes int64
}

func (f fixedFree) FreeBytes(string) (int64, error) { return f.bytes, nil }

func TestPreallocationLeavesTheLastSpaceOfADisk(t *testing.T) {
	for free, allocates := range map[int64]bool{3999: false, 4000: true} {
		f, err := vfs.Create(vfs.OS, filepath.Join(tempDir(t), "file"))
		require.NoError(t, err)
		asked := false
		hooked := vfs.Hook(func(*vfs.Op) error {
			asked = true
			return nil
		}).File(f, "file")
		tl := &tail{file: hooked, fs: fixedFree{bytes: free}, full: 1000}
		require.NoError(t, tl.allocate(100))
		require.Equal(t, allocates, asked)
		require.NoError(t, f.Close())
	}
}

func TestPreallocationOnAFullDisk(t *testing.T) {
	f, err := vfs.Create(vfs.OS, filepath.Join(tempDir(t), "file"))
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("12345"), 0)
	require.NoError(t, err)
	tl := &tail{file: f, size: 5, full: 1 << 62}
	require.NoError(t, tl.allocate(1<<61), "more than there is")
	require.Zero(t, tl.allocated)
	require.True(t, tl.grows)
	info, err := f.Stat()
	require.NoError(t, err)
	require.EqualValues(t, 5, info.Size())
	require.NoError(t, f.SyncData())
	require.NoError(t, f.Close())
	require.Error(t, f.SyncData())
	broken := &tail{file: vfs.Hook(func(*vfs.Op) error { return syscall.EIO }).File(f, "the/segment"), full: 77}
	require.ErrorContains(t, broken.allocate(100), "the/segment: input/output error")
}

// A power cut during a write into preallocated bytes leaves any subset of the sectors; the
// others read as zeros. The log must then have whole records, possibly followed by a torn
// end. It must not be damaged or suspect.
func TestUnwrittenSectors(t *testing.T) {
	p := saltOf(testID, 1)
	for shift := 0; shift < 512; shift += size.Pick(203, 29) {
		head := appendEntry(nil, p, frame{typ: TypeHeader, payload: header{logID: testID, segment: 1, state: []byte("s")}.encode()})
		head = appendEntry(head, p, frame{typ: TypeData, index: 1, tag: 1, payload: bytes.Repeat([]byte("a"), 10+shift)})
		content := bytes.Clone(head)
		for i, payload := range []string{
			strings.Repeat("b", 700), "", strings.Repeat("\x00", 600), strings.Repeat("d", 300) + strings.Repeat("\x00", 700), "e\x00\x00",
		} {
			content = appendEntry(content, p, frame{typ: TypeData, index: uint64(i) + 2, tag: 1, durable: 1, payload: []byte(payload)})
		}
		m := manifest{logID: testID, first: 1, newest: 1}
		files := map[string]string{manifestName: string(m.encode()), inSegment(1): string(content)}
		full := replayOf(t, plant(t, files))
		require.Len(t, full, 7)
		from, to := len(head)/512, (len(content)+511)/512
		require.LessOrEqual(t, to-from, 8)
		for left := range 1 << (to - from) {
			b := append(bytes.Clone(content), make([]byte, 1700)...)
			for s := from; s < to; s++ {
				if left>>(s-from)&1 == 0 {
					clear(b[max(s*512, len(head)):min((s+1)*512, len(content))])
				}
			}
			o := judge(t, with(files, inSegment(1), string(b)), full)
			hint := fmt.Sprintf("shift %d, sectors %b", shift, left)
			require.Nil(t, o.damaged, hint)
			require.False(t, o.report.Suspect, "%s: %s", hint, o.report.Cut)
			require.GreaterOrEqual(t, len(o.got), 2, hint)
			if string(b[:len(content)]) == string(content) {
				require.Equal(t, full, o.got, hint)
				require.Nil(t, o.report.Cut, hint)
			}
		}
	}
}

// replayOf returns the records that a log replays, and leaves its directory unchanged.
func replayOf(t *testing.T, dir string) []string {
	t.Helper()
	got, _ := reopen(t, copyTree(t, dir))
	return got
}

// TestKilledAndOpened opens a log whose tail ends in preallocated zeros.
func TestKilledAndOpened(t *testing.T) {
	dir := filepath.Join(tempDir(t), "wal")
	o := ahead()
	o.SegmentBytes = 3000
	fill(t, dir, o, []Record{data(1, "one"), state("promise")}, []Record{data(2, "two\x00\x00\x00")})
	if runtime.GOOS == "linux" {
		require.True(t, strings.HasSuffix(golden.Tree(t, dir)[inSegment(1)], strings.Repeat("\x00", 20)))
	}
	replay, got := collect()
	a := watch(&o)
	l, report, err := Open(dir, o, replay)
	require.NoError(t, err)
	require.Nil(t, report.Cut)
	require.Equal(t, []string{`0 state tag 0 "state 0"`, `1 data tag 1 "one"`, `2 state tag 0 "promise"`, `3 data tag 2 "two\x00\x00\x00"`}, *got)
	require.True(t, a.wait(l.Append([]Record{data(3, "three")})))
	kill(t, l)
	again, report := reopen(t, dir)
	require.Len(t, again, 5)
	require.False(t, report.Torn)
}
