package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// onTerminal runs the program with a pseudo-terminal for both outputs, and returns what it shows.
func onTerminal(t *testing.T, args ...string) string {
	t.Helper()
	near, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer near.Close()
	require.NoError(t, unix.IoctlSetPointerInt(int(near.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(near.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	far, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	run(t.Context(), args, noEnv, nil, far, far)
	require.NoError(t, far.Close())
	shown, _ := io.ReadAll(near) // ends with EIO
	return strings.ReplaceAll(string(shown), "\r\n", "\n")
}

func TestClientTextStaysTextOnATerminal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const text, quoted = "a\x1b[7m\u009b\nforged", `"a\x1b[7m\u009b\nforged"`
		addr := inproc.Start(t, 1).Addrs[0]
		do := at(t, addr)
		require.Zero(t, do("set", text, text).status)
		require.Equal(t, text+"\n", do("scan").stdout)
		require.Equal(t, text, do("get", "--raw", text).stdout)
		require.Equal(t, quoted+"\n", onTerminal(t, "--addr", addr, "scan"))
		require.Equal(t, quoted+"\n", onTerminal(t, "--addr", addr, "get", text))
		require.Equal(t, quoted, onTerminal(t, "--addr", addr, "get", "--raw", text))
		require.Equal(t, `"a\u001b[7m\u009b\nforged"`+"\n", onTerminal(t, "--addr", addr, "--json", "scan"))
		require.Contains(t, onTerminal(t, "--a\x1b[7m"), `--a\u001b[7m`)
		require.Zero(t, do("set", "k", `größe "1"`).status)
		require.Equal(t, `größe "1"`+"\n", onTerminal(t, "--addr", addr, "get", "k"))
	})
}
