package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// The source would otherwise overwrite the restored data.
func TestRestoreEndsReplicaOf(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		silent, err := sockets.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { _ = silent.Close() }()
		g, location := inproc.Start(t, 1), t.TempDir()
		repeatable(t, g.Addrs[0], "SET n 1")
		repeatable(t, g.Addrs[0], "REPLICAOF "+strings.Replace(silent.Addr().String(), ":", " ", 1))
		parse[backedUp](t, at(t, g.Addrs...)("backup", "--json", "--timeout", "1m", "--to", location))
		g.Stop(0)
		g.Run(0)
		require.Contains(t, string(repeatable(t, g.Addrs[0], "INFO replication").Str), "role:slave", "a restart does not end it")

		g.Stop(0)
		parse[restored](t, restoreInto(t, g, 0, location))
		g.Run(0)
		require.Equal(t, int64(2), repeatable(t, g.Addrs[0], "INCR n").Int)
	})
}
