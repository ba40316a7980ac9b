package feedqueue

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMessagesShareABatchUntilItIsTaken(t *testing.T) {
	q := New(1 << 20)
	_, waits := q.Due()
	require.False(t, waits)

	payload := []byte("one")
	require.True(t, q.Add(time.Second, false, []byte("a"), payload))
	copy(payload, "two") // a connection reuses its buffer
	require.True(t, q.Add(time.Second+time.Millisecond, true, []byte("b"), payload))
	due, _ := q.Due()
	require.Equal(t, time.Second+Linger, due)

	b := q.Take()
	require.Equal(t, "diskv.messages publish a one spublish b two", string(bytes.Join(b.Args, []byte(" "))))
	require.Equal(t, 2, b.Messages())
	require.Nil(t, q.Take())
}

func TestAFullBatchIsDueAtOnce(t *testing.T) {
	q := New(1 << 20)
	for _, size := range []int{batchBytes / 2, batchBytes / 2, 2 * batchBytes} {
		require.True(t, q.Add(time.Second, false, nil, make([]byte, size)))
	}
	for _, want := range []time.Duration{time.Second, time.Second, time.Second + Linger} {
		due, _ := q.Due()
		require.Equal(t, want, due)
		require.Equal(t, 1, q.Take().Messages())
	}
}

func TestABatchCountsUntilItsRelease(t *testing.T) {
	q := New(1000)
	require.False(t, q.Add(0, false, nil, make([]byte, 1000)))
	require.True(t, q.Add(0, false, nil, make([]byte, 500)))
	b := q.Take()
	require.False(t, q.Add(0, false, nil, make([]byte, 500)))
	q.Release(b)
	require.True(t, q.Add(0, false, nil, make([]byte, 500)))
}
