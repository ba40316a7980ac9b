package migrate_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
)

// The target has no servers: an heir asks for the shards of a forfeited group.
func TestNoBatchIsFrozenForAGroupOfALowerLevel(t *testing.T) {
	m := migrate.New(migrate.Options{Group: 1, BatchBytes: 77})
	m.SetLevel(release.Second)
	state := kv.Migration{Group: 1, Config: &shard.Config{Num: 5}, Settled: 5, Outgoing: []kv.Departure{
		{Config: 5, To: shard.Group{ID: 2}, Waiting: 10},
	}}
	m.Wanted(release.First, 5, 2, 0, 0)
	require.Empty(t, m.Step(0, true, 1, state).Propose)
	require.Contains(t, m.Problem(), "wanted at feature level 0.1 and this group has 0.2")
	m.Wanted(release.Second, 5, 2, 0, 0)
	require.Equal(t, [][]byte{kv.AppendFreeze(nil, 5, 2, 0, 77)}, m.Step(1, true, 1, state).Propose)
	require.Empty(t, m.Problem())
}

func TestPullOmitsTheLevelOnlyAfterARefusal(t *testing.T) {
	m := migrate.New(migrate.Options{Group: 1})
	m.SetLevel(release.Second)
	state := kv.Migration{Group: 1, Config: &shard.Config{Num: 5}, Incoming: []kv.Incoming{{Config: 5, From: shard.Group{ID: 2}, To: 1}}}
	for i, step := range []struct {
		args  int
		reply string
	}{{8, migrate.BadPull + " more"}, {7, migrate.CodeNotYet}, {8, migrate.CodeNotYet}, {8, ""}} {
		requests := m.Step(time.Duration(i)*time.Second, true, 1, state).Requests
		pull := requests[len(requests)-1]
		require.Equal(t, "DISKV.PULL", string(pull.Args[0]))
		require.Len(t, pull.Args, step.args)
		m.Answered(pull.ID, resp.Value{}, errors.New(step.reply))
	}
}
