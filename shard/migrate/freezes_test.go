package migrate_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/shard"
	"diskv/shard/migrate"
)

func TestNoBatchIsFrozenForAGroupOfALowerLevel(t *testing.T) {
	m := migrate.New(migrate.Options{Group: 1, BatchBytes: 77})
	m.SetLevel(release.Second)
	state := kv.Migration{Group: 1, Config: &shard.Config{Num: 5}, Settled: 5, Outgoing: []kv.Departure{
		{Config: 5, To: shard.Group{ID: 2, Servers: []string{"lags", "leads"}}, Waiting: 10},
	}}
	levels := map[string]release.Level{"lags": release.First, "leads": release.First}
	now := time.Duration(0)
	run := func() (proposed [][]byte) {
		for end := now + time.Second; now < end; now += 10 * time.Millisecond {
			m.Wanted(5, 2, 0)
			out := m.Step(now, true, 1, state)
			proposed = append(proposed, out.Propose...)
			for _, req := range out.Requests {
				if string(req.Args[0]) == "DISKV.UPGRADE" {
					m.Answered(req.ID, resp.Value{Elems: []resp.Value{{Int: int64(levels[req.Servers[0]])}, {Int: int64(release.Second)}}}, nil)
				}
			}
		}
		return proposed
	}
	require.Empty(t, run())
	require.Contains(t, m.Problem(), "group 2 has feature level 0.1 and this group 0.2")
	levels["leads"] = release.Second
	require.Equal(t, [][]byte{kv.AppendFreeze(nil, 5, 2, 0, 77)}, run())
	require.Empty(t, m.Problem())
}
