package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestInitFormsAGroupOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.New(t, 3, func(o *server.Options) { o.Bootstrap = false })
		g.Run(0)
		g.Run(1)
		do := at(t, g.Addrs[0])
		var got outcome
		require.Eventually(t, func() bool {
			got = do("init", g.Addrs[1], "--timeout", "500ms")
			return strings.Contains(got.stderr, "member 2")
		}, patience, time.Millisecond)
		require.Equal(t, cli.ExitFailure, got.status)

		g.Run(2)
		got = do("init", g.Addrs[1], "--timeout", patience.String())
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		require.Contains(t, got.stdout, "the group has formed: 3 members, cluster ")
		g.AwaitReady()
		got = do("init", g.Addrs[2])
		require.Equal(t, cli.ExitFailure, got.status)
		require.Contains(t, got.stderr, "the group has formed already: there is nothing to do")
	})
}
