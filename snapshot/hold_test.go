package snapshot

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
)

func TestCleanSparesHeldSnapshots(t *testing.T) {
	fsys := vfs.NewMem()
	require.NoError(t, vfs.MkdirAll(fsys, "dir"))
	for slot := range uint64(4) {
		require.NoError(t, createEmpty(fsys, Path("dir", slot+1)))
	}
	remain := func(holds ...Hold) []uint64 {
		require.NoError(t, SetHolds(fsys, "dir", holds))
		stored, err := Holds(fsys, "dir")
		require.NoError(t, err)
		require.Equal(t, holds, stored)
		require.NoError(t, Clean(fsys, "dir", 4))
		slots, err := List(fsys, "dir")
		require.NoError(t, err)
		return slots
	}
	require.Equal(t, []uint64{1, 3, 4}, remain(Hold{0, 1, 7}, Hold{1, 2, 8}, Hold{3, 4, 9}))
	require.Equal(t, []uint64{3, 4}, remain(Hold{3, 4, 10}))
	_, err := fsys.Stat(filepath.Join("dir", "00000000000000000003-00000000000000000004-10.hold"))
	require.NoError(t, err, "the name is part of the format")
	require.Equal(t, []uint64{4}, remain())
}

func FuzzNameOfHold(f *testing.F) {
	f.Add("00000000000000000003-00000000000000000004-10.hold")
	f.Add("3-4-+10.hold")
	f.Fuzz(func(t *testing.T, name string) {
		if h, ok := holdOf(name); ok {
			require.Equal(t, name, h.name())
			_, complete := slotOf(name, suffixSnapshot)
			require.False(t, complete || isPart(name, h.Slot))
		}
	})
}
