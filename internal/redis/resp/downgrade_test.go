package resp_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAStringOfAnyLengthIsPlain(t *testing.T) {
	for _, length := range []int{0, 9_999_999, 10_000_000} {
		frame := AppendBulk(nil, make([]byte, length))
		require.True(t, IsPlain(frame), length)
		require.False(t, IsPlain(frame[:len(frame)-1]), length)
		require.False(t, IsPlain(append(frame, "_\r\n"...)), length)
	}
}
