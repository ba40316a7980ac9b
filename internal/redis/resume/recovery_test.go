package resume

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyASourceThatStandsStillIsOverdue(t *testing.T) {
	r, _ := keeping()
	at := func(number uint64) []Sighting { return []Sighting{{Latest: plain(peer, number)}} }
	require.Empty(t, r.Overdue(at(10)), "the messages may be on their way")
	publish(r, plain(peer, 8), "a")
	require.Empty(t, r.Overdue(at(12)), "they are")
	require.Equal(t, []ID{plain(peer, 12)}, r.Overdue(at(14)))
	r.Lose(plain(peer, 14))
	require.Empty(t, r.Overdue(nil))
	require.Empty(t, r.Overdue(nil))
}

func TestALateMessageFollowsNoLaterOne(t *testing.T) {
	r, _ := keeping()
	r.Pass(plain(peer, 10))
	require.False(t, r.Arrive(plain(peer, 7)))
	require.True(t, r.Arrive(plain(peer, 8)), "it was on its way")
	require.False(t, r.Arrive(plain(peer, 8)))
	publish(r, plain(peer, 11), "a")
	require.False(t, r.Arrive(plain(peer, 9)))
	r.Lose(plain(peer, 13))
	require.False(t, r.Arrive(plain(peer, 12)), "the subscribers of its time are gone")
	require.True(t, r.Arrive(plain(peer, 14)))
}

func numbersBehind(r *Ring, id ID, bytes int) (from uint64, numbers []uint64) {
	id, messages := r.Behind(id, bytes)
	for _, m := range messages {
		numbers = append(numbers, m.ID.Number)
	}
	return id.Number, numbers
}

func TestAMemberGivesOnlyMessagesThatLeaveNoHole(t *testing.T) {
	r, _ := keeping()
	for number := range uint64(3) {
		publish(r, plain(peer, 8+number), "a")
		publish(r, plain(own, 1+number), "a")
	}
	_, numbers := numbersBehind(r, plain(peer, 7), plenty)
	require.Equal(t, []uint64{8, 9, 10}, numbers)
	_, numbers = numbersBehind(r, plain(peer, 8), 1)
	require.Equal(t, []uint64{9}, numbers)
	_, numbers = numbersBehind(r, plain(peer, 6), plenty)
	require.Empty(t, numbers)
	_, numbers = numbersBehind(r, plain(stranger, 0), plenty)
	require.Empty(t, numbers)
}

func TestNobodyMissesAnAbandonedMessage(t *testing.T) {
	r, _ := keeping()
	for number := range uint64(5) {
		publish(r, plain(own, 1+number), "a")
	}
	for _, number := range []uint64{4, 2, 5, 3} {
		r.Abandon(plain(own, number))
	}
	r.Tick(0)
	publish(r, plain(own, 6), "a")
	from, numbers := numbersBehind(r, plain(own, 1), plenty)
	require.EqualValues(t, 5, from)
	require.Equal(t, []uint64{6}, numbers)
	from, numbers = numbersBehind(r, plain(own, 0), plenty)
	require.Zero(t, from, "message 1 has got a count")
	require.Empty(t, numbers)

	other, c := keeping()
	other.Skip(plain(peer, 9))
	require.False(t, c.Advance(other.Position()))
	require.False(t, other.Lacks(plain(peer, 9)))
}

func TestMembersDoNotKeepAnEndedProcessAliveForEachOther(t *testing.T) {
	r, _ := keeping()
	for restart := range 3 {
		next := NewRing(stranger + Source(2*restart))
		for _, seen := range r.Sightings() {
			next.Hear(seen)
		}
		r = next
		for range forgetTicks / 5 {
			r.Tick(plenty)
		}
	}
	for _, seen := range r.Sightings() {
		require.NotEqual(t, peer, seen.Latest.Source)
	}
}

func TestOtherGroupsGetOnlySomeSources(t *testing.T) {
	process := NewProcess(1<<64 - 1)
	require.True(t, process.CrossesGroups())
	require.False(t, process.WithinGroup().CrossesGroups())
	require.True(t, LogOf(1).CrossesGroups())
	require.False(t, Log.CrossesGroups())
}
