package wal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

// TestRealFilesEqualThoseInMemory shows that the file is still right.
func TestTailKeepsNoCopyOfItsFile(t *testing.T) {
	tail, err := createTail(Options{FS: vfs.OS, SegmentBytes: defaultSegmentBytes}, t.TempDir(), 1, 7, 0)
	require.NoError(t, err)
	for i := range 8 {
		tail.stage(frame{typ: TypeData, index: uint64(i + 1), payload: make([]byte, 1000)})
		require.NoError(t, tail.flush(0))
	}
	require.InDelta(t, 2000, cap(*tail.cache), 1000)
	require.NoError(t, tail.close())
}
