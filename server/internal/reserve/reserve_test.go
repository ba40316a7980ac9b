package reserve

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/sizing"
	"diskv/internal/sys/collector"
	"diskv/server/internal/mempool"
)

const (
	mib      = 1 << 20
	limit    = 1000 * mib
	capacity = 950 * mib
)

// member has a reserve, and a heap that the test sets.
type member struct {
	*Reserve
	Facts
	usage  collector.Usage
	forced int
}

func (m *member) Usage() collector.Usage { return m.usage }
func (m *member) Collect()               { m.forced++ }

func newMember(data int64) *member {
	m := &member{Data: data * mib, usage: collector.Usage{Limit: limit, Capacity: capacity}}
	m.Reserve = New(limit, m)
	m.collect(data)
	return m
}

func (m *member) update() { m.Update(0, m.Facts) }

// collect ends a collection with a live heap in MiB.
func (m *member) collect(live int64) {
	m.usage.Collections++
	m.usage.Live = live * mib
	m.update()
}

func (m *member) hold() (ended *bool) {
	ended = new(bool)
	m.Hold(func() { *ended = true })
	return ended
}

func TestThePoolGetsWhatTheDataReallyLeaves(t *testing.T) {
	m := newMember(700)
	require.False(t, m.Due(interval-1))
	free := func(live int64) int64 {
		m.collect(live)
		return m.Pool().Free() / mib
	}
	require.Equal(t, (sizing.ForDataAndClients(limit)-m.Data)/mib, free(700))
	require.Greater(t, free(800), int64(200), "one collection proves nothing")
	require.EqualValues(t, 150, free(800))
	m.Data += 50 * mib
	m.update()
	require.EqualValues(t, 100*mib, m.Pool().Free(), "it need not wait for a collection")

	m.Saving = true
	free(900)
	require.EqualValues(t, 100, free(900), "old values pass")
	require.EqualValues(t, 25*mib, m.Pool().Unclaimed())
}

func TestThePoolNeverLowersTheDataLimit(t *testing.T) {
	m := newMember(700)
	m.collect(700)
	room, free := m.DataRoom(), m.Pool().Free()
	m.Pool().Add(mempool.Connections, 150*mib)
	for range 3 {
		m.collect(850)
	}
	require.Equal(t, room, m.DataRoom())
	require.Equal(t, free, m.Pool().Free())
}

func TestTheCopiesOfLargeRepliesDoNotLowerTheDataLimit(t *testing.T) {
	m := newMember(700)
	m.collect(700)
	room := m.DataRoom()
	m.Pool().Watch(mempool.Replies, func() int64 { return 50 * mib })
	m.update()
	for range 3 {
		m.collect(900)
	}
	require.Equal(t, room, m.DataRoom())
}

func TestTheWorkingMemoryOfACommandDoesNotLowerTheDataLimit(t *testing.T) {
	m := newMember(700)
	m.collect(700)
	room := m.DataRoom()
	m.Working = true
	for range 3 {
		m.collect(900)
	}
	require.Equal(t, room, m.DataRoom())
}

func TestASmallMemberHasHalfOfItsMemoryForData(t *testing.T) {
	var f fit
	for range 2 {
		f.measure(sizing.LeastHeld, Facts{Data: 60 * mib}, 70*mib, 84*mib, false)
	}
	require.EqualValues(t, 64*mib, f.room)
}

func TestASnapshotSlowsTheWrites(t *testing.T) {
	m := newMember(700)
	m.Saving = true
	m.collect(800)
	require.False(t, m.Pressed())
	require.Zero(t, m.WriteRate())
	m.collect(880)
	require.True(t, m.Pressed())
	require.EqualValues(t, 10*mib, m.WriteRate(), "70 MiB for the 7 s of a snapshot")
	m.collect(960)
	require.EqualValues(t, leastWriteRate, m.WriteRate())

	m.Saving = false
	m.update()
	m.update()
	require.Zero(t, m.WriteRate())
	require.Equal(t, 1, m.forced, "the old values are garbage now")
	m.collect(700)
	require.False(t, m.Pressed())
}

func TestAHoldSlowsTheWritesOnlyWhileItSaves(t *testing.T) {
	m := newMember(700)
	h := m.Hold(func() {})
	m.collect(880)
	require.Zero(t, m.WriteRate())
	h.Saved()
	m.update()
	m.Update(savePatience-1, m.Facts)
	require.EqualValues(t, 10*mib, m.WriteRate())
	m.Update(savePatience, m.Facts)
	require.Zero(t, m.WriteRate(), "it has stalled")
	h.Saved()
	h.Release()
	m.update()
	require.Zero(t, m.WriteRate())
}

func TestTheOldestHoldEndsFirst(t *testing.T) {
	m := newMember(700)
	m.Hold(func() { t.Error("a released hold was ended") }).Release()
	a, b, c, d := m.hold(), m.hold(), m.hold(), m.hold()
	ended := func() []bool { return []bool{*a, *b, *c, *d} }
	m.collect(900)
	require.NotContains(t, ended(), true)
	m.collect(920)
	m.update()
	require.Equal(t, []bool{true, false, false, false}, ended(), "one for each collection")
	m.collect(920)
	require.Equal(t, []bool{true, true, false, false}, ended())
	m.collect(951)
	require.NotContains(t, ended(), false, "the heap has passed its limit")
}

func TestAMemberThatIsFullOfDataKeepsItsReaders(t *testing.T) {
	m := newMember(700)
	m.collect(940)
	ended := m.hold()
	m.collect(951)
	require.False(t, *ended)
	m.collect(960)
	require.True(t, *ended)
}

func TestOnlyLastingGapsCount(t *testing.T) {
	m := newMember(700)
	m.usage.Gaps = 200 * mib
	m.update()
	m.usage.Gaps = 10 * mib
	m.collect(700)
	require.False(t, m.Pressed())
	m.usage.Gaps = 200 * mib
	m.collect(700)
	require.True(t, m.Pressed())
}

// withGaps ends two collections with lasting gaps in MiB, and returns whether they call for a defragmentation.
func (m *member) withGaps(gaps int64) bool {
	m.usage.Gaps = gaps * mib
	m.collect(m.Data / mib)
	m.collect(m.Data / mib)
	select {
	case <-m.Fragmented():
		return true
	default:
		return false
	}
}

func TestLastingGapsCallForADefragmentation(t *testing.T) {
	m := newMember(400)
	require.False(t, m.withGaps(90), "there is much free memory")
	require.True(t, m.withGaps(110))
	require.False(t, m.withGaps(200), "it is running")
	require.Zero(t, m.WriteRate())
	m.withGaps(500)
	require.EqualValues(t, 50*mib/4, m.WriteRate(), "the free memory must last until its end")
	m.Defragmented(20*mib, time.Second)
	m.Data = 700 * mib
	require.False(t, m.withGaps(20))
	require.True(t, m.withGaps(40))
}

func TestDefragmentationsAddUpTheirTime(t *testing.T) {
	r, begun := New(limit, nil), time.Unix(100, 0)
	r.Defragmenting(begun)
	r.Defragmented(0, time.Second)
	require.Equal(t, DefragTime{Total: time.Second}, r.DefragTime(begun))
	r.Defragmenting(begun)
	require.Equal(t, DefragTime{Running: true, Current: time.Minute, Total: 61 * time.Second}, r.DefragTime(begun.Add(time.Minute)))
}

func TestGapsThatStayCountTowardTheLimit(t *testing.T) {
	m := newMember(400)
	require.True(t, m.withGaps(300))
	whole := m.DataRoom()
	m.Defragmented(300*mib, time.Second)
	require.True(t, m.withGaps(300), "a second attempt")
	require.Equal(t, whole, m.DataRoom())
	m.Defragmented(290*mib, time.Second)
	require.False(t, m.withGaps(300))
	require.Equal(t, whole-290*mib+limit/usualGapsShare, m.DataRoom())
	require.Less(t, m.ValueRoom(720*mib), int64(600*mib))
	require.False(t, m.withGaps(10))
	require.Equal(t, whole, m.DataRoom(), "new values have filled them")

	for range 2 {
		require.True(t, m.withGaps(300))
		m.Defragmented(300*mib, time.Second)
	}
	m.usage.Collections++
	m.Update(leastRest+interval, m.Facts)
	require.Len(t, m.Fragmented(), 1, "a later attempt")
}

func TestOnlyATightHeapLeavesTheDataLessThanHalf(t *testing.T) {
	for live, want := range map[int64]int64{700: limit / 2, 832: (capacity - limit/tightKeptShare - otherBytes) / 2} {
		m := newMember(400)
		m.collect(live)
		m.collect(live)
		require.InDelta(t, want, m.DataRoom(), mib, live)
	}
}

func TestHeavyDataGetsLessRoom(t *testing.T) {
	const fitting = (capacity - limit/keptShare - otherBytes) * 2 / 3
	m := newMember(400)
	m.collect(632)
	require.Greater(t, m.DataRoom(), int64(800*mib), "one collection proves nothing")
	m.Saving = true
	m.collect(632)
	m.collect(632)
	require.Greater(t, m.DataRoom(), int64(800*mib), "nor do those during a snapshot")
	m.Saving = false
	m.collect(632)
	require.InDelta(t, fitting, m.DataRoom(), mib)

	m.collect(440)
	require.Greater(t, m.DataRoom(), int64(770*mib), "lighter data")
	m.Data = 600 * mib
	m.collect(932)
	m.collect(932)
	require.InDelta(t, 610*mib, m.DataRoom(), mib, "the present data stays")
	m.Data = 0
	m.collect(932)
	require.Zero(t, m.DataRoom())

	m.Data, m.usage.Limit = 400*mib, 3*limit
	m.collect(932)
	m.collect(932)
	require.Zero(t, m.DataRoom(), "the process has further members")
}

func TestALargeShardArrivesBelowTheLimit(t *testing.T) {
	const tight = (capacity - limit/tightKeptShare - otherBytes) * 2 / 3
	m := newMember(0)
	for data := int64(400); data <= 544; data += 8 { // 529 MiB would leave the usual part of the heap free
		m.Data = data * mib
		m.Partial = m.Data
		m.collect(32 + data*3/2)
	}
	require.InDelta(t, tight, m.DataRoom(), mib)

	m.Partial = 0
	m.collect(32 + 544*3/2)
	require.InDelta(t, 552*mib, m.DataRoom(), mib, "the growth ends above the shard")
	m.Partial = 100 * mib
	m.collect(32 + 544*3/2)
	require.InDelta(t, 552*mib, m.DataRoom(), mib, "another shard does not raise the limit")
}

func TestCachedValuesGiveWayOnce(t *testing.T) {
	const room = 720 * mib
	m := newMember(540)
	require.EqualValues(t, room, m.ValueRoom(room))
	for _, data := range []int64{540, 410, 300} { // beside 300 MiB of old values
		m.Data = data * mib
		m.collect(data + 300)
		require.EqualValues(t, 550*mib, m.ValueRoom(room))
	}
	m.collect(1300)
	require.EqualValues(t, room/2, m.ValueRoom(room))
	m.collect(300)
	require.EqualValues(t, room, m.ValueRoom(room))
}

func TestALowerDataLimitIsMeasuredAgain(t *testing.T) {
	m := newMember(500)
	m.collect(500)
	usual := m.DataRoom()
	m.collect(800) // both meet one large command
	m.collect(800)
	require.Less(t, m.DataRoom(), usual)
	m.Update(recheckDelay-1, m.Facts)
	require.Zero(t, m.forced)
	m.Update(recheckDelay, m.Facts)
	m.Update(2*recheckDelay, m.Facts)
	require.Equal(t, 1, m.forced)
	m.collect(500)
	require.Equal(t, usual, m.DataRoom())
}

func TestACacheBorrowsWhatNobodyNeeds(t *testing.T) {
	var replies int64
	m := newMember(200)
	m.Pool().Watch(mempool.Replies, func() int64 { return replies })
	half := m.Pool().Free() / 2
	require.Equal(t, half, m.Lendable())

	m.collect(200)
	room := m.DataRoom()
	m.Borrowed = 250 * mib
	for range 3 {
		m.collect(500) // it takes more than it counts
	}
	require.Equal(t, room, m.DataRoom())
	m.collect(450)
	require.EqualValues(t, limit/8, m.Pool().Limit(mempool.Replies))

	replies = 100 * mib
	m.update()
	require.Equal(t, half-replies, m.Lendable())

	replies = 0
	m.collect(1000) // old values
	require.EqualValues(t, 100*mib, m.Lendable())
	m.Borrowed = 100 * mib
	m.collect(850)
	require.EqualValues(t, 100*mib, m.Lendable(), "the smaller cache does not lower it again")
}
