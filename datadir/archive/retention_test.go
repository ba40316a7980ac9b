package archive

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/shard"
)

// The marks stop while the shardmasters are down, or while one group archives nothing.
func TestRetentionKeepsTheNewestMark(t *testing.T) {
	r := newRig(t)
	r.id.Service = paxos.ServiceSharded
	for range 4 {
		r.choose(5)
		r.backUp()
	}
	oldestAfterMark := func(group shard.GroupID, slot uint64) paxos.Slot {
		m := Mark{{Incarnation: 7, Slot: 1, Date: int64(slot)}, {Group: shard.Group{ID: group}, Incarnation: uint64(r.id.Cluster), Slot: slot}}
		require.NoError(t, m.Save(t.Context(), r.store))
		_, err := r.history().Prune(t.Context(), dateOf(1000))
		require.NoError(t, err)
		return r.history().Spans()[0].From.Slot
	}
	require.EqualValues(t, 10, oldestAfterMark(1, 10))
	require.EqualValues(t, 15, oldestAfterMark(1, 15))
	require.EqualValues(t, 20, oldestAfterMark(2, 16), "the group has left the cluster")
}

// A machine without a battery starts in 1970.
func TestRetentionIgnoresASnapshotFromThePast(t *testing.T) {
	r := archived(t, "v")
	state := r.state()
	state.Header.WallOffset = -state.Header.LogTime
	key, content := Export(r.id, state)
	require.NoError(t, r.store.Put(t.Context(), key, content))
	r.choose(1)
	r.work(r.writers[0])
	_, err := r.history().Prune(t.Context(), dateOf(7))
	require.NoError(t, err)
	r.restores(Target{Slot: 7}, 7)
}

// The clock of any group can date a mark.
func TestRetentionIgnoresAMarkFromTheFuture(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScripted(t)
		for _, hours := range []int{-30, -29, -2, -1, 1000} {
			m := Mark{{Incarnation: 7, Slot: 1, Date: time.Now().Add(time.Duration(hours) * time.Hour).UnixMilli()}}
			require.NoError(t, m.Save(t.Context(), c.store))
		}
		c.writer.o.Retention = 24 * time.Hour
		require.NoError(t, c.writer.tend(t.Context()))
		require.Len(t, c.history().Marks, 4)
	})
}
