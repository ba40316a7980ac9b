package transfer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

func TestAPacedWriteLeavesNoWriteBackForItsRest(t *testing.T) {
	s := newSenderOf(t, 1, 3*vfs.FlushStep, vfs.FlushStep)
	for _, on := range []bool{false, true} {
		var awaited int64
		disk := diskOn(t, vfs.Hook(func(op *vfs.Op) error {
			if op.Kind == vfs.OpFlush {
				awaited = op.Off
			}
			return nil
		}).FS(vfs.NewMem()))
		in, err := Receive(disk, s.offer, func() error { return nil })
		require.NoError(t, err)
		in.WriteThrough(on)
		for in.Offset() < 2*vfs.FlushStep {
			chunk, err := s.ReadChunk(nil, s.disk, in.Offset(), s.chunk)
			require.NoError(t, err)
			require.NoError(t, in.Write(in.Offset(), chunk))
		}
		in.Close()
		if on {
			require.EqualValues(t, 2*vfs.FlushStep, awaited)
		} else {
			require.EqualValues(t, vfs.FlushStep, awaited)
		}
	}
}
