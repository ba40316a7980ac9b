package resp_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

func TestAStringOfAnyLengthIsPlain(t *testing.T) {
	for _, length := range []int{0, 9_999_999, 10_000_000} {
		frame := resp.AppendBulk(nil, make([]byte, length))
		require.True(t, resp.IsPlain(frame), length)
		require.False(t, resp.IsPlain(frame[:len(frame)-1]), length)
		require.False(t, resp.IsPlain(append(frame, "_\r\n"...)), length)
	}
}
