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
		m := Mark{{Incarnation: 7, Slot: 1, Date: int64(slot)}, {ID: group, Incarnation: uint64(r.id.Cluster), Slot: slot}}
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
		for _, hours := range []int{-31, -25, -19, -13, -7, -1, 1000} {
			m := Mark{{Incarnation: 7, Slot: 1, Date: time.Now().Add(time.Duration(hours) * time.Hour).UnixMilli()}}
			require.NoError(t, m.Save(t.Context(), c.store))
		}
		c.writer.o.Retention = 24 * time.Hour
		require.NoError(t, c.writer.tend(t.Context()))
		require.Len(t, c.history().Marks, 6)
	})
}

func TestClockFarAheadPrunesNothing(t *testing.T) {
	const day, week = 24 * time.Hour, 7 * 24 * time.Hour
	for _, jump := range []time.Duration{3 * day, 400 * day} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			w := r.writer(leading)
			w.o.Retention = week
			oldestAfter := func(pause time.Duration) paxos.Slot {
				time.Sleep(pause) // the member's own clock jumps too
				r.choose(1)
				state := r.state()
				state.Header.WallOffset = time.Now().UnixNano() - state.Header.LogTime
				key, content := Export(r.id, state)
				require.NoError(t, r.store.Put(t.Context(), key, content))
				require.NoError(t, w.tend(t.Context()))
				return r.history().Snapshots[0].Last.Slot
			}
			for range 9 {
				oldestAfter(day)
			}
			require.EqualValues(t, 3, oldestAfter(day))
			require.EqualValues(t, 3, oldestAfter(jump))
			require.EqualValues(t, 4, oldestAfter(day))
			for range 6 {
				oldestAfter(day)
			}
			require.EqualValues(t, 12, oldestAfter(day), "the jump has left the retention")
		})
	}
}

func TestRetainedSince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		date := func(days int) time.Time { return time.Now().AddDate(0, 0, days) }
		for name, c := range map[string]struct {
			days []int // the last one is the newest moment
			want int
		}{
			"daily backups":             {[]int{-9, -8, -7, -6, -5, -4, -3, -2, -1, 0}, -7},
			"rare backups keep another": {[]int{-90, -60, -30, 0}, -37},
			"the clock has returned":    {[]int{-8, -7, -6, -5, -4, 400, -3, -2, -1, 0}, -7},
			"two jumps of other clocks": {[]int{-1, 0, 400, 800}, -7},
		} {
			var dates []time.Time
			for _, d := range c.days {
				dates = append(dates, date(d))
			}
			require.WithinDuration(t, date(c.want), retainedSince(dates, dates[len(dates)-1], 7*24*time.Hour), time.Hour, name)
		}
	})
}
