package resp

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBufferGrowsWhenAReadFillsIt(t *testing.T) {
	const ping = "*1\r\n$4\r\nPING\r\n"
	for commands, size := range map[int]int{10: firstBuffer, 50: bufferGrowth * firstBuffer, 1000: DefaultBuffer} {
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

func TestForecastOfAPartialCommand(t *testing.T) {
	for input, want := range map[string]int64{
		"":       0,
		"*3\r\n": 0,
		"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$60000\r\n": 60_004,
		"*100\r\n$3\r\nDEL\r\n$5\r\nfirst\r\n":     400,
	} {
		r := NewCommandReader(nil, Options{})
		_ = r.Fill(strings.NewReader(input))
		require.False(t, r.Ready())
		require.Equal(t, want, r.Forecast(), input)
	}
}
