package migrate_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
)

// The target has no servers: an heir asks for the shards of a forfeited group.
func TestNoBatchIsFrozenForAGroupOfALowerLevel(t *testing.T) {
	m := migrate.New(migrate.Options{Group: 1, BatchBytes: 77})
	m.SetLevel(release.Current)
	state := kv.Migration{Group: 1, Config: &shard.Config{Num: 5}, Settled: 5, Outgoing: []kv.Departure{
		{Config: 5, To: shard.Group{ID: 2}, Waiting: 10},
	}}
	m.Wanted(release.Floor, 5, 2, 0, 0)
	require.Empty(t, m.Step(0, true, 1, state).Propose)
	require.Contains(t, m.Problem(), "wanted at feature level 0.7 and this group has 0.8")
	m.Wanted(release.Current, 5, 2, 0, 0)
	require.Equal(t, [][]byte{kv.MigrationFormat.AppendFreeze(nil, 5, 2, 0, 77)}, m.Step(1, true, 1, state).Propose)
	require.Empty(t, m.Problem())
}
