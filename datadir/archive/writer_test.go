package archive

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
)

func TestNextLeaderContinuesTheArchive(t *testing.T) {
	atEachLevel(t, func(r *rig) {
		t := r.t
		old, next := r.writer(leading), r.writer(following)
		r.choose(3)
		r.work(old)
		r.choose(2)
		r.work(next)
		require.Equal(t, 2, next.backlog.count)
		r.covers(1, 3)
		next.role = leaderless
		r.work(next)
		r.covers(1, 5)
		require.Equal(t, Status{Slot: 5}, next.Status())
	})
}

func TestTwoWritersOverlap(t *testing.T) {
	atEachLevel(t, func(r *rig) {
		t := r.t
		slow, fast := r.writer(leading), r.writer(leading)
		r.choose(2)
		r.store.beforePut = func(string) error {
			r.store.beforePut = nil
			r.choose(2)
			r.work(fast)
			return nil
		}
		r.work(slow) // moves HEAD back at level 0.1
		r.work(fast)
		require.EqualValues(t, 4, r.head())
		r.covers(1, 4)
		visits, h := 0, r.history()
		require.Len(t, h.Segments, 2)
		require.NoError(t, h.Entries(t.Context(), h.Segments, nil, func(Entry) error { visits++; return nil }))
		require.Equal(t, 4, visits)
	})
}

func TestCrashBeforeHead(t *testing.T) {
	atEachLevel(t, func(r *rig) {
		t := r.t
		killed, next := r.writer(leading), r.writer(leading)
		r.choose(2)
		r.store.beforePut = func(name string) error {
			if strings.HasSuffix(name, headName) || strings.Contains(name, headsDir) {
				return errDown
			}
			return nil
		}
		require.ErrorIs(t, killed.flush(t.Context()), errDown)
		r.store.beforePut = nil
		r.put(headName, []byte("00000000000000000003 0000000000000000 00000000\n"))
		r.choose(2)
		r.work(next)
		r.covers(1, 4)
	})
}

func TestLongOutageLeavesAVisibleGap(t *testing.T) {
	atEachLevel(t, func(r *rig) {
		t := r.t
		w := r.writer(leading)
		r.choose(2)
		r.work(w)
		r.choose(40)
		require.LessOrEqual(t, w.Status().BacklogBytes, w.o.BacklogBytes)
		require.NoError(t, w.flush(t.Context()))
		require.Positive(t, w.Status().Lag, "until the snapshot")
		require.Contains(t, r.history().Summary().String(), "have no snapshot yet")
		require.ErrorIs(t, w.Status().Err, errExposed)
		r.refuses(Target{}, "give --at 2")
		r.restores(Target{Slot: 2}, 2)
		r.work(w)
		require.Equal(t, Status{Slot: 42, Gaps: 1, Snapshots: 1}, w.Status())
		r.choose(1)
		r.work(w)
		r.covers(1, 2, 42, 43)
		r.refuses(Target{Time: dateOf(40)}, "gap between 2026-01-02T03:00:02.001Z (slot 2) and")
		require.Contains(t, r.history().Summary().String(), "GAP         40s")
	})
}

func TestArchiveBeginsLateOrIsErased(t *testing.T) {
	atEachLevel(t, func(r *rig) {
		t := r.t
		r.choose(3)
		w := r.writer(leading)
		r.work(w)
		r.covers(3, 3)
		r.store.Store = newRig(t).store.Store
		r.choose(1)
		r.work(w)
		r.covers(4, 4)
		s := w.Status()
		require.True(t, s.RecentlyErased())
		require.Equal(t, Status{Slot: 4, Gaps: 1, Snapshots: 2, ErasedAt: s.ErasedAt}, s)
	})
}

func TestOtherGroupsAtOneLocation(t *testing.T) {
	r, foreign, copied := newRig(t), newRig(t), newRig(t)
	foreign.store, foreign.id.Cluster = r.store, 0xc2
	copied.store, copied.value = r.store, "other"
	for _, g := range []*rig{r, foreign} {
		w := g.writer(leading)
		g.choose(3)
		g.work(w)
	}
	w := copied.writer(leading)
	for _, n := range []int{2, 2, 30} { // before HEAD, after it, and with a full backlog
		copied.choose(n)
		require.ErrorContains(t, w.flush(t.Context()), "a copy of this group")
	}
	r.covers(1, 3)
	foreign.covers(1, 3)
}

func TestANewLeaderMayLagBehindTheArchive(t *testing.T) {
	r, restarted := newRig(t), newRig(t)
	restarted.store = r.store
	former := r.writer(leading)
	r.choose(3)
	r.work(former)
	w := restarted.writer(leading)
	restarted.choose(2)
	w.roleAt = time.Now().Add(time.Hour)
	require.NoError(t, w.flush(t.Context()))
	w.roleAt = time.Now().Add(-adoptionTime)
	require.ErrorContains(t, w.flush(t.Context()), "has not applied")
}

func TestRetention(t *testing.T) {
	r := newRig(t)
	w := r.writer(leading)
	w.o.Retention = 6 * time.Second
	for range 4 {
		r.choose(5)
		w.upkeep.due = time.Time{}
		r.work(w)
	}
	r.covers(10, 20)
	h := r.history()
	r.spoil(h.Snapshots[2])
	deleted, err := h.Prune(t.Context(), dateOf(1000))
	require.NoError(t, err)
	require.Equal(t, 2, deleted, "a damaged snapshot replaces nothing")
	r.restores(Target{}, 20)
}

// The clock of this test is simulated.
func TestStoreFailsAndHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w, begun, released := r.writer(leading), time.Now(), make(chan struct{})
		defer close(released)
		r.store.beforePut = func(string) error {
			if time.Since(begun) < time.Minute {
				return errDown
			} else if time.Since(begun) > time.Hour {
				<-released
			}
			return nil
		}
		w.Start()
		r.choose(2)
		time.Sleep(59 * time.Second)
		require.ErrorIs(t, w.Status().Err, errDown)
		require.Equal(t, 59*time.Second, w.Status().Lag)
		time.Sleep(flushInterval)
		require.Equal(t, Status{Slot: 2, Failures: 29}, w.Status())
		time.Sleep(time.Hour)
		r.choose(10)
		synctest.Wait()
		r.choose(20)
		w.Stop()
		r.covers(1, 2)
	})
}

func TestStopWritesTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w := r.writer(following)
		w.Start()
		r.choose(2)
		w.Stop()
		r.covers(1, 2)
	})
}

// The event loop adds the entries. During an outage it must not copy millions of them.
func TestBacklogGrowsInPlace(t *testing.T) {
	const slots = 50_000
	b := backlog{limit: 1 << 30}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for s := paxos.Slot(1); s <= slots; s++ {
		b.add(Entry{paxos.Entry{Slot: s}, replica.Position{Slot: s}})
	}
	runtime.ReadMemStats(&after)
	require.Less(t, int64(after.TotalAlloc-before.TotalAlloc), 2*b.bytes)
	for s := paxos.Slot(1); s <= slots; s++ {
		require.Equal(t, s, b.position(s).Slot)
		b.release(s)
	}
	require.Zero(t, b.bytes)
	require.Len(t, b.blocks, 1)
}
