package snapshot

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNilIsTheRealFileSystem(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	info, err := Create(Throttled(nil), from, Header{Slot: 3}, func(add func([]byte) error) error { return add([]byte("record")) })
	require.NoError(t, err)
	chunk, err := ReadChunk(nil, info.Path, 0, int(info.Size))
	require.NoError(t, err)
	in, err := Receive(nil, to, 3, info.Digest, info.Size)
	require.NoError(t, err)
	require.NoError(t, in.Write(0, chunk))
	copied, err := in.Finish()
	require.NoError(t, err)
	_, err = Verify(nil, copied.Path)
	require.NoError(t, err)

	holds := []Hold{{Slot: 3, Deletion: 4, Until: 1e9}}
	require.NoError(t, SetHolds(nil, to, holds))
	found, err := Holds(nil, to)
	require.NoError(t, err)
	require.Equal(t, holds, found)
	slots, err := List(nil, to)
	require.NoError(t, err)
	require.Equal(t, []uint64{3}, slots)
}
