package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRetakePlaceDeletesOnlyOutdatedData(t *testing.T) {
	old := Place{Cluster: 7, Group: 1, Size: 5, Index: 3, Number: 2, Retired: "member 3 was removed from its group"}
	for name, c := range map[string]struct {
		next Place
		kept int
	}{
		"a later place":   {Place{Cluster: 7, Group: 1, Size: 5, Index: 3, Number: 5, Since: 5}, 0},
		"an old copy":     {Place{Cluster: 7, Group: 1, Size: 5, Index: 3}, 1},
		"another cluster": {Place{Cluster: 8, Group: 1, Size: 3, Index: 3, Number: 5, Since: 5}, 1},
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, placeFile), old.encode(), 0o600))
		require.NoError(t, os.Mkdir(filepath.Join(dir, "wal"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "wal", "segment"), nil, 0o600))

		require.NoError(t, RetakePlace(nil, dir, func() (*Place, error) { return &c.next, nil }), name)
		require.Equal(t, &c.next, ReadPlace(nil, dir), name)
		require.NoDirExists(t, filepath.Join(dir, "wal"), name)
		kept, err := filepath.Glob(filepath.Join(dir, "quarantine", "*", "wal", "segment"))
		require.NoError(t, err)
		require.Len(t, kept, c.kept, name)
	}
}
