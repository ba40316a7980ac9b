package resp

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBufferGrowsWhenAReadFillsIt(t *testing.T) {
	const ping = "*1\r\n$4\r\nPING\r\n"
	for commands, size := range map[int]int{10: firstBuffer, 100: bufferGrowth * firstBuffer, 1000: DefaultBuffer} {
		r := NewCommandReader(strings.NewReader(strings.Repeat(ping, commands)), Options{})
		for range commands {
			args, err := r.ReadCommand()
			require.NoError(t, err)
			require.Equal(t, [][]byte{[]byte("PING")}, args)
			require.Zero(t, r.Held())
		}
		require.Len(t, r.buf, size)
	}
}
