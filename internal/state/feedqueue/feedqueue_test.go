package feedqueue

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMessagesShareABatchUntilItIsTaken(t *testing.T) {
	var q Queue
	payload := []byte("one")
	q.Add(false, []byte("a"), payload)
	copy(payload, "two") // a connection reuses its buffer
	q.Add(true, []byte("b"), payload)

	b := q.Take()[0]
	require.Equal(t, "diskv.messages publish a one spublish b two", string(bytes.Join(b.Args, []byte(" "))))
	require.Equal(t, 2, b.Messages())
	require.Equal(t, 2*Size([]byte("a"), payload), b.Bytes)
	require.Empty(t, q.Take())
}

func TestOnlyALoneMessageExceedsTheSizeOfABatch(t *testing.T) {
	var q Queue
	for _, size := range []int{1, batchBytes / 2, batchBytes / 2, 2 * batchBytes, 1} {
		q.Add(false, nil, make([]byte, size))
	}
	var counts []int
	for _, b := range q.Take() {
		counts = append(counts, b.Messages())
	}
	require.Equal(t, []int{2, 1, 1, 1}, counts)
}
