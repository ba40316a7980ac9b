package monitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/health"
	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
	"diskv/paxos"
	"diskv/server/node"
)

func TestEventsOfAMove(t *testing.T) {
	s := newStory(t)
	step := func(change func(*node.Status), want ...string) {
		t.Helper()
		s.step(func(st *node.Status, _ *paxos.Membership) { change(st) }, want...)
	}
	begin := func(st *node.Status) {
		st.Source.CountCopy(&upstream.Step{Kind: upstream.Begin})
		st.Source.Phase, st.Source.Problem = upstream.Copying, ""
	}
	step(func(st *node.Status) {
		st.Migration, st.MigrationSource = switchover.Following, "redis:1"
		st.Source.Follow("redis:1")
	}, "The group follows redis:1.", "A move from redis:1 has begun.")
	step(begin, "A full copy began.")
	step(func(st *node.Status) { st.Source.Disconnect(upstream.Connecting, `redis:1: SET "secret" failed`) },
		"The group has no link to its source, redis:1: SET failed.")
	step(begin, "Full copy 2 began, because the copy before it has failed: redis:1: SET failed.", "The link to the source works again.")
	step(func(st *node.Status) { st.Source.FullCopies++ }, "The full copy is complete.")
	step(func(st *node.Status) { st.Migration = switchover.Switching })
	step(func(st *node.Status) {
		st.Migration = switchover.Switched
		st.Source.Follow("")
	}, "The group no longer follows redis:1.", "The group is the primary, and redis:1 its replica.")

	j := &s.metrics.journal
	j.events = nil
	for _, replicas := range [][]reportReplica{{{Address: "redis:1"}}, {{Address: "redis:1", Lag: 5}}, nil} {
		j.observeReplicas(time.Now(), replicas)
	}
	require.Len(t, j.events, 2)
	require.Equal(t, "The replica at redis:1 has left.", j.events[1].Text)
}

func TestCopyWithoutASizeShowsItsKeys(t *testing.T) {
	c := new(cluster)
	c.addCopy(&group{Serving: true, Source: &reportSource{State: "copying", CopiedBytes: 900, StagedKeys: 30, TotalKeys: 120}})
	require.Equal(t, task{Title: "The group copies the data of ", Done: 30, Total: 120, Unit: "keys"}, c.Tasks[0])
}

func TestUnfinishedMoveNeedsAttention(t *testing.T) {
	w := world{}.add(1, "Lff")
	w["1:0"].shows("migration_phase:" + switchover.Returning.String())
	c := w.agreed(t)
	require.Equal(t, health.Degraded, c.Condition)
	require.Equal(t, []string{"diskvctl migrate status"}, c.Findings[0].Commands)
}

func TestRefusedReplicaNeedsAttention(t *testing.T) {
	w := world{}.add(1, "Lff")
	w["1:1"].shows("feed_replica0:ip=new,port=1 feed_refused_replica:old:1")
	c := w.agreed(t)
	require.Equal(t, health.Degraded, c.Condition)
	require.Len(t, c.Findings, 1)
}
