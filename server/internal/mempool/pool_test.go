package mempool

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

func TestPassingKindsShareHalfOfWhatTheLastingOnesLeave(t *testing.T) {
	p := New(1024*mib, 900*mib)
	require.EqualValues(t, 128*mib, p.Limit(Replies), "its ceiling")

	var replies int64 = 20 * mib
	p.Watch(Replies, func() int64 { return replies })
	p.Add(Connections, 40*mib)
	p.Resize(200*mib, 0)
	require.EqualValues(t, 80*mib, p.Limit(Replies))
	require.EqualValues(t, 60*mib, p.Limit(Commands))

	replies = 80 * mib
	p.Resize(200*mib, 0)
	require.EqualValues(t, 4*mib, p.Limit(Commands), "its floor")
	require.EqualValues(t, 110*mib, p.Most(Replies))
}

func TestLastingKindsLeaveRoomForInput(t *testing.T) {
	p := New(1024*mib, 200*mib)
	require.EqualValues(t, 150*mib/ConnectionBytes, p.MaxClients())
	require.True(t, p.TryAdd(Watches, 50*mib))
	require.False(t, p.TryAdd(Connections, 100*mib+1))
	require.True(t, p.TryAdd(Connections, 100*mib))
	require.EqualValues(t, 25*mib, p.Limit(Commands))
	require.EqualValues(t, 150*mib, p.Total())
}

func TestTrackingGivesWayToConnections(t *testing.T) {
	p := New(1024*mib, 200*mib)
	require.True(t, p.TryAdd(Tracking, 128*mib))
	require.True(t, p.TryAdd(Connections, 100*mib))
	require.EqualValues(t, 50*mib, p.Limit(Tracking))
}

func TestOnlyPassingKindsGiveWayToOldValues(t *testing.T) {
	p := New(1024*mib, 200*mib)
	clients := p.MaxClients()
	p.Resize(200*mib, 150*mib)
	require.EqualValues(t, 25*mib, p.Limit(Commands))
	require.Equal(t, clients, p.MaxClients())
}

func TestAFullMemberOf256MiBAdmitsAFleet(t *testing.T) {
	require.Greater(t, New(256*mib, 60*mib).MaxClients(), int64(5000))
}
