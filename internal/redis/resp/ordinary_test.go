package resp_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
)

const getA, getB = "*2\r\n$3\r\nGET\r\n$1\r\na\r\n", "*2\r\n$3\r\nGET\r\n$1\r\nb\r\n"

func TestLentCommandsNeedNoMemory(t *testing.T) {
	src := strings.NewReader("")
	r := resp.NewCommandReader(src, resp.Options{})
	r.Lend(true)
	var first, second [][]byte
	require.Zero(t, testing.AllocsPerRun(10, func() {
		src.Reset(getA + getB)
		first, _ = r.ReadCommand()
		second, _ = r.ReadCommand()
	}))
	require.Equal(t, getA+getB, string(resp.AppendCommand(resp.AppendCommand(nil, first...), second...)))
}

func TestCommandsThatWereGivenAwayOutliveTheNextRead(t *testing.T) {
	src := strings.NewReader(getA + getB[:9])
	r := resp.NewCommandReader(src, resp.Options{})
	r.Lend(true)
	kept, err := r.ReadCommand()
	require.NoError(t, err)
	require.False(t, r.Ready())
	r.GiveAway()
	for _, input := range []string{getB[9:], getB} {
		src.Reset(input)
		args, err := r.ReadCommand()
		require.NoError(t, err)
		require.Equal(t, getB, string(resp.AppendCommand(nil, args...)))
	}
	require.Equal(t, getA, string(resp.AppendCommand(nil, kept...)))
}
