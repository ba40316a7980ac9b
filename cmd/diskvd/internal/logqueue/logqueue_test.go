package logqueue

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAWorkingSinkHasEachLineAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sink bytes.Buffer
		q := New(&sink, nil)
		for _, line := range []string{"a\n", "b\n"} {
			_, _ = io.WriteString(q, line)
			require.Contains(t, sink.String(), line)
		}
	})
}

func TestABlockedSinkCostsOneShortWaitAndSomeLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, extra = 1 << 10, 7
		reader, sink := io.Pipe()
		lost := make(chan int, 1)
		q := New(sink, func(lines int) { lost <- lines })
		begun := time.Now()
		var want []byte
		for i := range maxBytes/size + extra {
			line := bytes.Repeat([]byte{byte(i)}, size)
			want = append(want, line...)
			_, _ = q.Write(line)
		}
		require.Equal(t, patience, time.Since(begun))
		q.Flush()
		require.Equal(t, patience+flushTime, time.Since(begun))

		got := make([]byte, maxBytes)
		_, err := io.ReadFull(reader, got)
		require.NoError(t, err)
		require.Equal(t, want[:maxBytes], got)
		require.Equal(t, extra, <-lost)
	})
}
