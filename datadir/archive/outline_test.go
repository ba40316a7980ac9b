package archive

import (
	"context"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/blob"
	"diskv/paxos"
)

func (r *rig) outline() *History {
	h, err := outline(r.t.Context(), r.store, r.id)
	require.NoError(r.t, err)
	h.SetPrivateKeys(r.private)
	return h
}

func (r *rig) outlineFrom(moment Target) *History {
	h, err := outlineFrom(r.t.Context(), r.store, r.id, moment)
	require.NoError(r.t, err)
	h.SetPrivateKeys(r.private)
	return h
}

func standIn(first, last paxos.Slot) Object {
	return Object{First: Point{first, dateOf(first).Truncate(time.Second)}, Last: Point{last, dateOf(last).Truncate(time.Second)}}
}

// scatter stores empty objects with overlaps, gaps, long segments, other keys and dates that go back.
func (r *rig) scatter(random *rand.Rand) (end paxos.Slot) {
	var shift time.Duration
	for range 60 {
		first, length := end+1, paxos.Slot(random.IntN(5))
		switch random.IntN(30) {
		case 0:
			first += 3
		case 1, 2, 3:
			first -= min(first-1, paxos.Slot(random.IntN(12)))
		case 4:
			length = 3 * usualReach
		case 5:
			shift -= time.Duration(random.IntN(20)) * time.Second
		}
		o := standIn(first, first+length)
		o.First.Time, o.Last.Time = o.First.Time.Add(shift), o.Last.Time.Add(shift)
		o.keyID = uint64(random.IntN(20) / 19)
		r.put(o.name(), nil)
		if random.IntN(10) == 0 {
			r.put(Object{Last: Point{o.Last.Slot - length/2, o.Last.Time}}.name(), nil)
		}
		end = max(end, o.Last.Slot)
	}
	return end
}

// way returns the objects that a replay would read first, or nil.
func (r *rig) way(h *History, to Target) (objects []Object) {
	span, err := h.resolve(&to)
	if err != nil {
		return nil
	}
	for base, chain := range h.ways(span, to) {
		objects = append(objects, base)
		for s, err := range h.unfold(r.t.Context(), chain, toward(base.Last.Slot, to)) {
			require.NoError(r.t, err)
			objects = append(objects, s)
		}
		break
	}
	return objects
}

func TestAnOutlineReadsLikeTheWholeListing(t *testing.T) {
	for seed := range uint64(40) {
		r, random := newRig(t), rand.New(rand.NewPCG(seed, 1))
		end := r.scatter(random)
		whole, outlined := r.history(), r.outline()
		require.Less(t, len(outlined.Segments), len(whole.Segments))
		require.Equal(t, whole.Summary(), outlined.Summary(), seed)
		require.Equal(t, whole.RetainedSince(time.Hour), outlined.RetainedSince(time.Hour), seed)
		require.Equal(t, whole.checkLog(0, end), outlined.checkLog(0, end), seed)
		require.Equal(t, r.way(whole, Target{}), r.way(r.outlineFrom(Target{}), Target{}), seed)
		for range 10 {
			p := whole.Segments[random.IntN(len(whole.Segments))].Last
			slot, moment := Target{Slot: p.Slot}, Target{Time: p.Time}
			require.Equal(t, r.way(whole, moment), r.way(outlined, moment), "seed %d, %v", seed, p)
			require.Equal(t, r.way(whole, slot), r.way(outlined, slot), "seed %d, %v", seed, p)
			cut := r.outlineFrom(slot)
			require.Equal(t, r.way(whole, slot), r.way(cut, slot), "seed %d, %v", seed, p)
			require.NoError(t, cut.widen(t.Context()))
			require.Equal(t, whole.Spans(), cut.Spans(), "seed %d, %v", seed, p)
		}
	}
}

func TestAnOldLogCostsLittle(t *testing.T) {
	const old = outlinePage + 100
	r := newRig(t)
	store := &aged{Store: r.store.Store}
	for slot := range paxos.Slot(old) {
		store.old = append(store.old, r.id.key(standIn(slot+1, slot+1).name()))
	}
	r.store.Store = store
	r.put(Object{Last: standIn(old-10, old-10).Last}.name(), nil)

	require.Len(t, r.way(r.outlineFrom(Target{}), Target{}), 11)
	require.Less(t, store.listed, 2*usualReach)

	h := r.outline()
	require.Equal(t, old, h.Summary().Segments)
	require.Len(t, h.Spans(), 1)
	require.Less(t, len(h.Segments), 10)
}

// watched is a store that calls a function before each request that reads.
type watched struct {
	blob.Store
	before func(name string) error
}

func (w watched) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := w.before(name); err != nil {
		return nil, err
	}
	return w.Store.Get(ctx, name)
}

func (w watched) Select(ctx context.Context, r blob.Range) ([]blob.Object, error) {
	if err := w.before(r.Dir); err != nil {
		return nil, err
	}
	return w.Store.Select(ctx, r)
}

func TestADirectoryIsReadOnceForManyRuns(t *testing.T) {
	r := newRig(t)
	r.scatter(rand.New(rand.NewPCG(1, 1)))
	want, h, scans := r.history().Segments, r.outline(), 0
	r.store.Store = watched{r.store.Store, func(string) error { scans++; return nil }}
	var got []Object
	for s, err := range h.unfold(t.Context(), h.Segments, anySegment) {
		require.NoError(t, err)
		got = append(got, s)
	}
	require.Equal(t, want, got)
	require.Equal(t, 1, scans)
}

func TestThePagesOfADirectoryGrowWithIt(t *testing.T) {
	r := newRig(t)
	r.scatter(rand.New(rand.NewPCG(1, 1)))
	h := r.history()
	require.NoError(t, h.fitPage(t.Context(), segmentsFrom(0, 0)))
	require.Greater(t, h.page*maxScans, len(h.Segments))
	require.LessOrEqual(t, (h.page-1)*maxScans, len(h.Segments))
}

func TestPruningDuringAnOutlineShowsNoGap(t *testing.T) {
	r := archived(t, "v")
	r.backUp()
	old, plain := r.history(), r.store.Store
	r.store.Store = watched{plain, func(dir string) error {
		if dir == r.id.key(segmentsDir) {
			r.store.Store = plain
			_, err := old.Prune(t.Context(), dateOf(13))
			return err
		}
		return nil
	}}
	require.Len(t, r.outline().Spans(), 1)
}

func TestAnOutlineNoticesSegmentsThatVanish(t *testing.T) {
	r := newRig(t)
	w := r.writer(leading)
	for range 6 {
		r.choose(2)
		r.work(w)
	}
	h := r.outline()
	r.delete(r.history().Segments[3])
	_, err := h.Replay(t.Context(), Target{}, nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.ErrorAs(t, h.Verify(t.Context(), nil), new(*Incomplete), "it lists again")
}

func TestAnOutlineWidensForAnEarlierMoment(t *testing.T) {
	r := archived(t, "v")
	h := r.outlineFrom(Target{})
	require.EqualValues(t, 5, h.from)
	p, err := h.Preview(t.Context(), Target{Slot: 3}, 0, nil)
	require.NoError(t, err)
	require.EqualValues(t, 3, p.Slot)
}

func TestMarksAreWalkedBackward(t *testing.T) {
	r := newRig(t)
	numbers := slices.Concat([]MarkNumber{1}, regularMarks(50*time.Hour, 49*time.Hour), regularMarks(150*time.Minute, 0))
	h := &History{ID: r.id, store: withMarks(r.store, r.id, numbers)}
	var got []MarkNumber
	for n, err := range h.marksBackward(t.Context(), afterAllMarks) {
		require.NoError(t, err)
		got = append(got, n)
	}
	slices.Reverse(got)
	require.Equal(t, numbers, got)
}
