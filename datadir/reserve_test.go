package datadir

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/diskspace"
	"diskv/internal/sys/vfs"
)

const mib = 1 << 20

func TestCushionOfALowDisk(t *testing.T) {
	const size, base = 2 * mib, 2 * mostForStart
	const least = size * cushionShare
	r := reserve{base: base}
	held := func(free int64) bool {
		r = r.next(free, least, mib)
		require.EqualValues(t, base, r.base)
		return r.cushion == size
	}
	require.False(t, held(least), "the disk is not low")
	require.False(t, held(3*size-1), "too little is left")
	require.True(t, held(least-1))
	require.True(t, held(least-size-1))
	require.False(t, held(least-size), "the cushion itself would keep the disk low")
	require.True(t, held(least-1))
	require.True(t, held(size+size/2))
	require.False(t, held(size+size/2-1), "the log needs it")
	require.False(t, held(2*size+size/2-1), "it is not taken back at once")
	require.True(t, held(3*size))
	require.False(t, held(least+size), "there is room again")
}

func TestOnlyATinyDirectoryOnARoomyDiskHasNoReserve(t *testing.T) {
	const least = 256 * mib
	require.Zero(t, reserve{}.next(least, least, mib-1))
	require.Positive(t, reserve{}.next(least-1, least, 0).base)
	r := reserve{}.next(1<<40, least, mib)
	require.EqualValues(t, 8*mib, r.base)
	require.Equal(t, r, r.next(1<<40, least, mib-1))
	require.Zero(t, r.next(1<<40, least, 1000))
}

// After each start, clients delete for as long as the member lets them.
func TestEachStartLeavesTheSpaceForTheNextOne(t *testing.T) {
	for _, least := range []int64{16 * mib, 256 * mib, 4096 * mib} {
		r, free := reserve{}.next(1<<40, least, mib), int64(0)
		for start := range 5 {
			free += r.next(free, least, mib).bytes()
			require.GreaterOrEqual(t, free, int64(mostForStart))
			r = reserve{}.next(free, least, mib)
			if start == 0 {
				require.Greater(t, free-r.bytes(), diskspace.ForFlush(least)+mib)
			}
			free = diskspace.ForFlush(least)
		}
	}
}

func TestTheFileOfTheReserve(t *testing.T) {
	d := open(t, 1)
	d.o.MinFreeBytes = 32 * mib
	for _, step := range [][2]int64{{20 * mib, 10 * mib}, {0, 8 * mib}} {
		require.NoError(t, d.KeepReserve(step[0]))
		file, err := os.Stat(d.reservePath())
		require.NoError(t, err)
		require.Equal(t, step[1], file.Size())
	}
	require.NoError(t, d.Close())
	next, err := Open(d.o)
	require.NoError(t, err)
	require.NoFileExists(t, d.reservePath(), "a start has the space")
	require.NoError(t, next.Close())
}

func TestACopyBorrowsTheReserveIfItFitsOnlyThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := open(t, 3)
		d.o.MinFreeBytes = 32 * mib
		d.fs = fixedFree{d.fs}
		require.NoError(t, d.KeepReserve(20*mib))
		require.ErrorAs(t, d.checkRoomForCopy(31*mib), new(*diskspace.Shortage))
		require.FileExists(t, d.reservePath())

		require.NoError(t, d.checkRoomForCopy(29*mib))
		require.NoError(t, d.KeepReserve(30*mib))
		require.NoFileExists(t, d.reservePath())
		time.Sleep(loanTime)
		require.NoError(t, d.KeepReserve(30*mib))
		require.FileExists(t, d.reservePath())
	})
}

type fixedFree struct{ vfs.FS }

func (fixedFree) FreeBytes(string) (int64, error) { return 20 * mib, nil }

func TestAHugeMinFreeBytesLeavesSpaceForACopy(t *testing.T) {
	d := &Dir{o: Options{MinFreeBytes: 1 << 60}}
	require.EqualValues(t, 256*mib, d.logSpare())
}

func TestTheReserveDoesNotGrowByAnOutdatedMeasurement(t *testing.T) {
	d := open(t, 1)
	d.o.MinFreeBytes = 256 * mib
	d.fs = fixedFree{d.fs}
	require.NoError(t, d.KeepReserve(20*mib))
	require.ErrorIs(t, d.KeepReserve(200*mib), errDiskFills)
	file, err := os.Stat(d.reservePath())
	require.NoError(t, err)
	require.EqualValues(t, 8*mib, file.Size())
}

func TestAHugeThresholdGetsNoHugeCushion(t *testing.T) {
	const least = 100 << 30
	require.EqualValues(t, mostCushion, reserve{}.next(least/2, least, 1<<30).cushion)
}
