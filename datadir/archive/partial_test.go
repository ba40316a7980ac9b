package archive

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
	"diskv/paxos"
)

// aged is a store that seeks like a bucket, and has many further objects without content. It counts the names that it lists.
type aged struct {
	blob.Store
	old     []string // sorted
	deleted map[string]bool
	listed  int
}

func (a *aged) Seeks() bool { return true }

func (a *aged) List(context.Context, string) ([]blob.Object, error) {
	return nil, errors.New("a full listing")
}

func (a *aged) Select(ctx context.Context, r blob.Range) (found []blob.Object, _ error) {
	all, err := a.Store.Select(ctx, blob.Range{Dir: r.Dir, After: r.After, Before: r.Before})
	at, _ := slices.BinarySearch(a.old, r.Dir+"/"+r.After+"\x00")
	for r.Limit == 0 || len(found) < r.Limit {
		hasOld := at < len(a.old) && strings.HasPrefix(a.old[at], r.Dir+"/") && (r.Before == "" || a.old[at] < r.Dir+"/"+r.Before)
		var next blob.Object
		switch {
		case hasOld && (len(all) == 0 || a.old[at] < all[0].Name):
			next.Name = a.old[at]
			at++
		case len(all) > 0:
			next, all = all[0], all[1:]
		default:
			return found, err
		}
		if a.deleted[next.Name] {
			continue
		}
		a.listed++
		if r.Keep(next.Name) {
			found = append(found, next)
		}
	}
	return found, err
}

func (a *aged) Delete(ctx context.Context, name string) error {
	a.deleted[name] = true
	return a.Store.Delete(ctx, name)
}

// withMarks returns the store with further marks at ascending times.
func withMarks(store blob.Store, id ID, numbers []MarkNumber) *aged {
	a := &aged{Store: store, deleted: map[string]bool{}}
	for _, n := range numbers {
		a.old = append(a.old, id.key(n.name()))
	}
	return a
}

// regularMarks returns the numbers of marks every two seconds between two ages.
func regularMarks(from, to time.Duration) (numbers []MarkNumber) {
	for age := from; age >= to; age -= 2 * time.Second {
		numbers = append(numbers, MarkNumber(time.Now().Add(-age).UnixMilli()))
	}
	return numbers
}

func TestTheSearchFindsTheMarkBeforeAnyTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, random := newRig(t), rand.New(rand.NewPCG(1, 2))
		numbers := slices.Concat([]MarkNumber{1}, regularMarks(400*time.Hour, 390*time.Hour), regularMarks(time.Hour, -time.Hour))
		store := withMarks(r.store, r.id, numbers)
		ends := []MarkNumber{-5, 0, 1, 2, afterPastMarks(), afterAllMarks}
		for range 50 {
			ends = append(ends, numbers[random.IntN(len(numbers))]+MarkNumber(random.IntN(2)), MarkNumber(random.Int64N(int64(afterPastMarks()))))
		}
		for _, end := range ends {
			var want MarkNumber
			if i, _ := slices.BinarySearch(numbers, end); i > 0 {
				want = numbers[i-1]
			}
			store.listed = 0
			got, err := (&History{ID: r.id, store: store}).markBefore(t.Context(), end)
			require.NoError(t, err)
			require.Equal(t, want, got, end)
			require.Less(t, store.listed, 12*markPage)
		}
	})
}

func TestOldMarksCostNothing(t *testing.T) {
	const retention = 48 * time.Hour
	for name, pause := range map[string]time.Duration{"steady": 0, "after a jump": 20 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newScripted(t)
				numbers := slices.Concat(regularMarks(retention+time.Hour, 30*time.Hour), regularMarks(30*time.Hour-pause-time.Second, time.Minute))
				newest := Mark{{Incarnation: 7, Slot: 1, Date: time.Now().UnixMilli()}}
				require.NoError(t, newest.Save(t.Context(), c.store))
				store := withMarks(c.store, historyOf(newest[0]), numbers)
				w := c.writer
				w.o.Store, w.o.Retention = store, retention
				require.NoError(t, w.loadMark(t.Context(), w.id))
				require.Equal(t, newest, w.marker.saved)
				require.NoError(t, w.tend(t.Context()))
				require.Len(t, store.deleted, map[bool]int{true: 1800}[pause == 0])
				require.Less(t, store.listed, 3000)
			})
		})
	}
}

func TestOldSegmentsCostNothing(t *testing.T) {
	r := newRig(t)
	store := &aged{Store: r.store, deleted: map[string]bool{}}
	const slots, perSnapshot = 50_000, 5000
	for s := paxos.Slot(1); s <= slots; s++ {
		p := Point{s, dateOf(s).Truncate(time.Millisecond)}
		store.old = append(store.old, r.id.key(Object{First: p, Last: p}.name()))
		if s%perSnapshot == perSnapshot-100 {
			store.old = append(store.old, r.id.key(Object{Last: p}.name()))
		}
	}
	store.old = slices.Sorted(slices.Values(store.old))
	w := r.writer(leading)
	w.o.Store, w.o.Retention, w.backlog.archived = store, 7*24*time.Hour, slots
	require.NoError(t, w.tend(t.Context()))
	require.Zero(t, w.Status().Snapshots)
	require.NoError(t, w.Status().Err)
	require.Less(t, store.listed, usualReach+200)

	store.old = store.old[:slots] // without a snapshot
	h, err := openEnd(t.Context(), store, r.id)
	require.NoError(t, err)
	require.Len(t, h.Segments, 2*maxLogSegments)
	require.True(t, w.logTooLong(h))
}

func TestOnlyAPauseOfTheLogStretchesTheRetention(t *testing.T) {
	const retention = 8 * time.Hour
	for pause, want := range map[int]time.Duration{0: retention, 3: retention + 3*time.Hour} {
		r := newRig(t)
		at := func(hour int) Point {
			return Point{paxos.Slot(hour), dateOf(0).Truncate(time.Second).Add(time.Duration(hour) * time.Hour)}
		}
		for hour := 1; hour <= 20; hour++ {
			if hour <= 14 || hour >= 14+pause {
				r.put(Object{First: at(hour), Last: at(hour)}.name(), nil)
			}
			if hour%10 == 0 {
				r.put(Object{Last: at(hour)}.name(), nil)
			}
		}
		h, err := openEnd(t.Context(), r.store, r.id)
		require.NoError(t, err)
		keep, err := h.retainedSince(t.Context(), retention)
		require.NoError(t, err)
		require.Equal(t, want, at(20).Time.Sub(keep))
		require.Equal(t, r.history().RetainedSince(retention), keep)
	}
}

func TestOnlyAUsedHistoryIsThatOfAGroup(t *testing.T) {
	r := newRig(t)
	locate := func(group paxos.GroupID) string {
		location, err := LocationOf(t.Context(), r.store, group)
		require.NoError(t, err)
		return location
	}
	r.put("probe-left", nil)
	require.Empty(t, locate(r.id.Group))
	r.choose(1)
	r.backUp()
	require.Equal(t, r.history().Location(), locate(r.id.Group))
	require.Empty(t, locate(r.id.Group+1))
}

// distant is a store whose reads take a second.
type distant struct {
	blob.Store
	reads atomic.Int64
}

func (d *distant) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	time.Sleep(time.Second)
	d.reads.Add(1)
	return d.Store.Get(ctx, name)
}

func TestMarksAreVerifiedInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newScripted(t)
		for i := range int64(160) {
			require.NoError(t, Mark{{Incarnation: 7, Slot: 1, Date: 1 + i}}.Save(t.Context(), c.store))
		}
		h, store, begun := c.history(), &distant{Store: c.store}, time.Now()
		h.store = store
		require.ErrorIs(t, h.verifyMarks(t.Context()), errIncomplete)
		require.EqualValues(t, 160, store.reads.Load())
		require.Less(t, time.Since(begun), 15*time.Second)

		require.NoError(t, c.store.Put(t.Context(), h.key(MarkNumber(77).name()), strings.NewReader("wrong")))
		require.ErrorAs(t, h.verifyMarks(t.Context()), new(*Damage))
	})
}
