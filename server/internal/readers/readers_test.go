package readers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server/internal/reserve"
)

// client is a reader's view and connection.
type client struct {
	*Reader
	pinned       int64
	closed       int
	disconnected bool
}

func (c *client) Close() { c.closed++ }

func join(p *Pool) *client {
	c := new(client)
	c.Reader = p.Add(c, func() { c.disconnected = true })
	return c
}

func newPool() *Pool { return New(func() int64 { return 400 }, reserve.New(400, nil)) }

func trim(p *Pool) { p.Trim(func(oldest View) int64 { return oldest.(*client).pinned }) }

func always() bool { return true }

// waits reports whether the pool would make a reader wait.
func (c *client) waits(bytes int64) bool {
	freed, _ := c.pool.grant(c.Reader, bytes)
	return freed != nil
}

func TestOneLargeReaderAtATime(t *testing.T) {
	p := newPool()
	a, b, c := join(p), join(p), join(p)
	require.ErrorIs(t, a.Reserve(301, always), ErrTooLarge)
	require.False(t, a.waits(50) || b.waits(50), "the common quarter")
	require.False(t, b.waits(60), "b becomes the large reader")
	require.False(t, c.waits(50), "and leaves its part of the quarter")
	require.True(t, a.waits(51))
	require.False(t, b.waits(300), "the large reader never waits")
	trim(p)

	granted := make(chan error)
	go func() { granted <- a.Reserve(300, always) }()
	b.End()
	require.NoError(t, <-granted)
	require.ErrorIs(t, c.Reserve(200, func() bool { return false }), ErrEnded)
	a.End()
	c.End()
	trim(p)
	require.Equal(t, []int{1, 1, 1}, []int{a.closed, b.closed, c.closed})
	require.False(t, a.disconnected || b.disconnected || c.disconnected)
	require.Zero(t, p.common)
	require.Zero(t, p.Working())
}

func TestStalledLargeReaderLosesItsMemoryToOthers(t *testing.T) {
	p := newPool()
	stalled, other := join(p), join(p)
	require.False(t, stalled.waits(200))
	require.True(t, other.waits(200))
	require.False(t, stalled.disconnected, "it is computing")

	stalled.stalled = patience
	require.True(t, other.waits(200), "until the memory is really free")
	require.True(t, stalled.disconnected)
	require.ErrorIs(t, stalled.Reserve(1, always), ErrEnded)
	stalled.End()
	require.False(t, other.waits(200))
	trim(p)
	require.Equal(t, 1, stalled.closed)
}

func TestOldestReadersGoBeyondTheLimit(t *testing.T) {
	p := newPool()
	relayed := p.Add(nil, func() { t.Error("a reader without a view pins nothing") })
	require.NoError(t, relayed.Reserve(100, always))
	a, b, c := join(p), join(p), join(p)
	a.pinned = 300
	trim(p)
	require.False(t, a.disconnected)
	a.pinned, b.pinned, c.pinned = 500, 301, 300
	trim(p)
	require.Equal(t, []bool{true, true, false}, []bool{a.disconnected, b.disconnected, c.disconnected})
	require.Equal(t, []int{1, 1, 0}, []int{a.closed, b.closed, c.closed})
}

func TestReaderThatRestsLeavesItsWorker(t *testing.T) {
	p := newPool()
	for range cap(p.workers) + 1 {
		c := join(p)
		c.Work()
		require.Len(t, p.workers, 1)
		c.Rest()
		c.Rest()
	}
	require.Empty(t, p.workers)
}

func TestARiderThatHasBegunStays(t *testing.T) {
	p := newPool()
	begun, waiting := &client{pinned: 401}, new(client)
	for _, c := range []*client{begun, waiting} {
		c.Reader = p.AddRider(c, func() { c.disconnected = true })
	}
	require.Equal(t, begun, begun.Begin())
	plain := join(p)
	p.Trim(func(View) int64 { return 401 - int64(plain.closed) })
	require.Equal(t, []bool{false, false, true}, []bool{begun.disconnected, waiting.disconnected, plain.disconnected})
	require.Nil(t, waiting.Begin())
	trim(p)
	require.False(t, begun.disconnected, "it will end by itself")
}

func TestTheReserveSparesARiderThatHasBegun(t *testing.T) {
	p, rider := newPool(), new(client)
	rider.Reader = p.AddRider(rider, func() { rider.disconnected = true })
	rider.Begin()
	plain := join(p)
	rider.giveWay()
	require.Equal(t, []bool{false, true}, []bool{rider.disconnected, plain.disconnected})
	rider.giveWay()
	require.Equal(t, 1, p.Riders())
	require.False(t, rider.disconnected)
	rider.End()
	require.Zero(t, p.Riders())
}

func TestAProtectedReaderGoesLastAndOnlyIfItStreams(t *testing.T) {
	p := newPool()
	protected, plain := join(p), join(p)
	protected.Protect()
	protected.pinned = 401
	trim(p)
	require.Equal(t, []bool{false, true}, []bool{protected.disconnected, plain.disconnected})
	protected.Send(always)
	trim(p)
	require.True(t, protected.disconnected)
}

func TestFewRidersHaveBuffersAtATime(t *testing.T) {
	p := newPool()
	var last *Reader
	for range cap(p.begun) {
		last = p.AddRider(new(client), nil)
		last.Begin()
	}
	require.Len(t, p.begun, cap(p.begun))
	begun := make(chan View)
	go func() { begun <- p.AddRider(new(client), nil).Begin() }()
	last.End()
	require.NotNil(t, <-begun)
}
