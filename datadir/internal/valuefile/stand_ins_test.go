package valuefile

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
)

func TestPatchDoesNotWriteOverABadBlock(t *testing.T) {
	d, mem := newDisk(t)
	bad := false
	d.FS = vfs.Hook(func(op *vfs.Op) error {
		require.False(t, bad && op.Kind == vfs.OpWrite)
		if bad && op.Kind == vfs.OpRead {
			return syscall.EIO
		}
		return nil
	}).FS(mem)
	f := write(t, d)
	bad = true
	require.NoError(t, f.Patch(value, headerBytes))
	requireReadable(t, f)
	require.True(t, f.Damaged())

	f.Release()
	d.Settle()
	require.Zero(t, d.standIns.bytes)
}

func TestStandInsAreBounded(t *testing.T) {
	var s standIns
	large := make([]byte, cold.MaxValue)
	for offset := range int64(20) {
		s.put(cold.FileID{}, offset, large)
	}
	require.Equal(t, standInBytes, s.bytes)
	require.False(t, s.read(cold.FileID{}, 0, large))
	require.True(t, s.read(cold.FileID{}, 19, large))
}
