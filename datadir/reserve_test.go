package datadir

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReserveOfALowDisk(t *testing.T) {
	const size = 2 << 20
	const least = size * reserveShare
	d := open(t, 1)
	d.o.MinFreeBytes = least
	held := func(free int64) bool {
		require.NoError(t, d.KeepReserve(free))
		file, err := os.Stat(d.reservePath())
		if err == nil {
			require.EqualValues(t, size, file.Size())
		}
		return err == nil
	}
	require.False(t, held(least), "the disk is not low")
	require.False(t, held(2*size-1), "too little is left")
	require.True(t, held(least-1))
	require.True(t, held(least), "the reserve itself makes the difference")
	require.True(t, held(size/2))
	require.False(t, held(size/2-1), "the log needs it")
	require.False(t, held(size+size/2-1), "it is not taken back at once")
	require.True(t, held(2*size))
	require.False(t, held(least+size), "there is room again")

	require.True(t, held(2*size))
	require.NoError(t, d.Close())
	next, err := Open(d.o)
	require.NoError(t, err)
	require.NoFileExists(t, d.reservePath(), "a start has the space")
	require.NoError(t, next.Close())
}
