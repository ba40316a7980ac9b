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

// quarantinedEarlier returns a directory whose only data is in quarantine.
func quarantinedEarlier(t *testing.T, why string) *Dir {
	t.Helper()
	d := newDir(Options{Path: t.TempDir()})
	lost := filepath.Join(d.quarantinePath(), "lost-20250101T000000.000-boot-1")
	require.NoError(t, d.explainQuarantine(lost, why))
	require.NoError(t, os.Mkdir(filepath.Join(lost, "wal"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(lost, "wal", "segment"), []byte("records"), 0o600))
	return d
}

func TestNextClusterCannotSpeakForAnEarlierQuarantine(t *testing.T) {
	joins := quarantinedEarlier(t, "the log is suspect")
	require.True(t, joins.Quarantined())
	old := Place{Cluster: 7, Group: 1, Size: 3, Index: 1, Retired: "member 1 was removed from its group"}
	require.NoError(t, os.WriteFile(filepath.Join(joins.Path(), placeFile), old.encode(), 0o600))
	require.NoError(t, RetakePlace(nil, joins.Path(), func() (*Place, error) { return &Place{Cluster: 8, Group: 1, Size: 3}, nil }))
	require.False(t, joins.Quarantined())

	restored := quarantinedEarlier(t, "the log is suspect")
	require.NoError(t, restored.forget(8))
	require.False(t, restored.Quarantined())

	for _, ofRelease4 := range []string{
		"member 1 was removed from its group",
		"member 1 was replaced by a:1",
		"the place of member 1 was given to a new member at a:1",
		"group 1 of cluster 7 expects its member 1 at this address, and this node has formed a separate store instead (is its disk mounted?)",
	} {
		require.False(t, quarantinedEarlier(t, ofRelease4).Quarantined(), ofRelease4)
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
