//go:build !e2e

package server_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestAMemberWithAnEmptyDiskNamesTheLinesThatItIgnores(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding, directives(t, "requirepass old\nlfu-log-factor 1\nlfu-decay-time 5"))
		require.NotContains(t, g.admitted(0, "AUTH old").text("INFO everything"), "config_lines_ignored")
		g.stop(0)
		require.NoError(t, os.RemoveAll(g.opts[0].Dir))
		g.opts[0].Bootstrap = false
		directives(t, "requirepass new\nlfu-log-factor 2\nlfu-decay-time 5\nuser ada on >a")(&g.opts[0])
		g.start(0)
		c := g.admitted(0, "AUTH old")
		require.Regexp(t, `config_lines_ignored:(lfu-log-factor requirepass|requirepass lfu-log-factor) user\r`, c.text("INFO everything"))
		require.Equal(t, "1", c.do("EVAL redis.pcall('info','everything')return(1) 0"), "a script runs on the event loop")
		c.await("OK", "CONFIG SET lfu-log-factor 2")
		c.await("OK", "CONFIG SET requirepass new")
		require.Contains(t, c.text("INFO everything"), "config_lines_ignored:user\r")
	})
}
