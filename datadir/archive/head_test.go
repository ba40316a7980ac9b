package archive

import (
	"context"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/internal/sys/blob"
	"diskv/paxos"
)

func TestNoNameIsWrittenTwice(t *testing.T) {
	r := newRig(t)
	written := map[string]bool{}
	r.store.beforePut = func(name string) error {
		require.False(t, written[name], name)
		written[name] = true
		return nil
	}
	w, next := r.writer(leading), r.writer(following)
	for range 2 * keptHeads {
		r.choose(1)
		r.work(w)
		r.work(w)
		r.work(next)
		require.Zero(t, next.backlog.count)
		w.role, next.role = next.role, w.role
		w, next = next, w
	}
	require.NoError(t, w.tend(t.Context()))
	require.Len(t, r.history().heads, keptHeads)
	require.EqualValues(t, 2*keptHeads, r.head())
	r.covers(1, 2*keptHeads)
}

func TestArchiveContinuesAcrossTheRiseOfTheLevel(t *testing.T) {
	r := newRig(t)
	r.level = release.First
	old, next := r.writer(leading), r.writer(following)
	r.choose(3)
	r.work(old)
	objects, err := r.store.List(t.Context(), "")
	require.NoError(t, err)
	require.Len(t, objects, 2, "release 0.1 knows a segment and HEAD")
	r.raise()
	r.choose(2)
	next.role = leading
	r.work(next)
	require.Equal(t, Status{Slot: 6, Snapshots: 1}, next.Status())
	require.EqualValues(t, 3, decodeHead(r.get(headName)).Slot)
	require.EqualValues(t, 6, r.head())
	require.Len(t, r.history().Segments, 2)
	require.Len(t, r.history().Snapshots, 1, "the digest has started again")
	r.covers(1, 6)
	for slot, level := range map[paxos.Slot]release.Level{3: release.First, 4: release.Second, 5: release.Second, 6: release.Second} {
		require.Equal(t, level, r.restores(Target{Slot: slot}, slot).Header.Level)
	}
}

// The first entry of a new group raises its level, and has no date.
func TestNewGroupBeginsAtItsFirstDate(t *testing.T) {
	r := newRig(t)
	w := r.writer(leading)
	r.raise()
	r.choose(2)
	r.work(w)
	require.Equal(t, dateOf(2).Truncate(time.Second), r.history().Spans()[0].From.Time.Truncate(time.Second))
	require.Empty(t, r.history().Snapshots, "the log is not decades old")
	r.refuses(Target{Time: dateOf(1)}, "begins at")
	r.restores(Target{Time: dateOf(3)}, 3)
}

// counting is a bucket that counts the listings of heads, and forbids deletions.
type counting struct {
	blob.Store
	listings atomic.Int64
}

func (c *counting) First(ctx context.Context, dir string, n int) ([]string, error) {
	c.listings.Add(1)
	return c.Store.First(ctx, dir, n)
}

func (c *counting) Bills() bool { return true }

func (c *counting) Delete(context.Context, string) error { return fs.ErrPermission }

// docs/dev/measurements.md#requests-to-a-bucket follows from these numbers. The clock of this test is simulated.
func TestListingsOfBusyAndIdleMembers(t *testing.T) {
	for as, busy := range map[role]int{leading: 60, following: 30} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			store := &counting{Store: r.store}
			w := r.writer(as)
			w.o.Store, w.o.BacklogBytes = store, 1<<20
			if as == following {
				leader := r.writer(leading)
				leader.Start()
				defer leader.Stop()
			}
			w.Start()
			defer w.Stop()
			for range 120 {
				r.choose(1)
				time.Sleep(time.Second)
				require.LessOrEqual(t, w.Status().Lag, 3*flushInterval)
			}
			time.Sleep(4 * flushInterval)
			require.InDelta(t, busy, store.listings.Swap(0), 3)
			time.Sleep(10 * time.Minute)
			require.InDelta(t, 10, store.listings.Load(), 1)
			time.Sleep(tendInterval)
			require.Equal(t, Status{Slot: 120}, w.Status(), "an archive that keeps everything needs no deletions")
		})
	}
}

func TestUnknownObjectsAmongTheHeads(t *testing.T) {
	r := archived(t, "v")
	r.put(headsDir+"/0-notes.txt", nil)
	r.put(strings.Replace(nameOfHead(r.history().heads[0]), "12-", "13-", 1), nil)
	require.EqualValues(t, 12, r.head())
}

func TestFailedHeadIsWrittenLaterWithoutItsSegment(t *testing.T) {
	r := newRig(t)
	w, segments := r.writer(leading), 0
	r.choose(2)
	r.store.beforePut = func(name string) error {
		if strings.Contains(name, headsDir) {
			return errDown
		}
		segments++
		return nil
	}
	for range 2 {
		require.ErrorIs(t, w.flush(t.Context()), errDown)
	}
	require.Equal(t, 1, segments)
	r.store.beforePut, w.cancel = nil, func() {}
	w.Stop()
	require.EqualValues(t, 2, r.head())
}

func TestAnIdleLeaderSoonReplacesADeletedDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		w := r.writer(leading)
		w.Start()
		defer w.Stop()
		r.choose(3)
		time.Sleep(5*flushInterval + time.Second)
		objects, err := r.store.List(t.Context(), "")
		require.NoError(t, err)
		for _, o := range objects {
			require.NoError(t, r.store.Delete(t.Context(), o.Name))
		}
		require.Zero(t, w.Status().Gaps)
		time.Sleep(freeIdlePause + 2*flushInterval)
		r.restores(Target{Slot: 3}, 3)
		require.EqualValues(t, 1, w.Status().Gaps, "the operator learns of the loss")
		require.WithinDuration(t, time.Now(), w.Status().ErasedAt, time.Minute)
	})
}

func TestALeaderSoonNoticesDeletedObjectsBelowItsHead(t *testing.T) {
	for name, c := range map[string]struct {
		earlierSlots int // they need a snapshot
		isDeleted    func(Object) bool
	}{
		"segments":               {0, Object.isSegment},
		"segments of a snapshot": {2, Object.isSegment},
		"the snapshot":           {2, func(o Object) bool { return !o.isSegment() }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.choose(c.earlierSlots)
				w := r.writer(leading)
				w.Start()
				defer w.Stop()
				time.Sleep(time.Minute + time.Second)
				r.choose(3)
				time.Sleep(time.Minute)
				require.Zero(t, w.Status().ErasedAt)
				h := r.history()
				for _, o := range slices.Concat(h.Snapshots, h.Segments) {
					if c.isDeleted(o) {
						require.NoError(t, r.store.Delete(t.Context(), h.key(o.name())))
					}
				}
				time.Sleep(time.Minute)
				require.NotZero(t, w.Status().ErasedAt)
				require.EqualValues(t, 1, w.Status().Gaps)
				last := paxos.Slot(c.earlierSlots + 3)
				r.restores(Target{Slot: last}, last)
			})
		})
	}
}
