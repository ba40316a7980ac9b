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
		require.False(t, newDir(Options{Path: dir}).Quarantined(), "%s: the new group cannot speak for the old data", name)
		require.Equal(t, &c.next, ReadPlace(nil, dir), name)
		require.NoDirExists(t, filepath.Join(dir, "wal"), name)
		kept, err := filepath.Glob(filepath.Join(dir, "quarantine", "*", "wal", "segment"))
		require.NoError(t, err)
		require.Len(t, kept, c.kept, name)
	}
}

func TestRetakePlaceForgetsTheOldShardmasters(t *testing.T) {
	old := Place{Cluster: 7, Group: 1, Size: 3, Index: 1, Number: 2, Retired: "member 1 was removed from its group"}
	for _, masters := range [][]string{nil, {"new:1"}} {
		dir := t.TempDir()
		file := filepath.Join(dir, shardmastersName)
		require.NoError(t, os.WriteFile(filepath.Join(dir, placeFile), old.encode(), 0o600))
		require.NoError(t, newDir(Options{Path: dir}).StoreShardmasters(&Shardmasters{Given: []string{"old:1"}, Addresses: []string{"old:1"}}))
		require.NoError(t, RetakePlace(nil, dir, func() (*Place, error) {
			return &Place{Cluster: 8, Group: 1, Size: 3, Index: 1, Shardmasters: masters}, nil
		}))
		if masters == nil {
			require.NoFileExists(t, file)
			continue
		}
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		stored, err := decodeShardmasters(content)
		require.NoError(t, err)
		require.Equal(t, masters, stored.Given)
	}
}
