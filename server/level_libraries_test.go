//go:build !e2e

package server_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestARiseSavesTheLibrariesThatItDrops(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const picky = "#!lua name=picky\nif redis.REDIS_VERSION ~= '7.0.0' then missing() end redis.register_function('f', function() return 1 end)"
		g := startGroup(t, 1, inproc.Supporting(release.First))
		require.Equal(t, "$5\r\npicky\r\n", g.nodes[0].ProposeFirstForm("FUNCTION", "LOAD", picky))
		g.Upgrade(release.Current)
		g.awaitLog(0, "a function library fails to load at the new feature level")
		awaitCount := func(want string) {
			t.Helper()
			c := g.dial(0)
			require.Eventually(t, func() bool { return strings.Contains(c.text("INFO everything"), "dropped_libraries:"+want+"\r") }, patience, 100*time.Millisecond)
		}
		awaitCount("1")
		require.Equal(t, "OK", g.dial(0).do("SAVE"))
		g.stop(0)
		g.start(0)
		awaitCount("1")

		files, _ := filepath.Glob(filepath.Join(g.opts[0].Dir, "quarantine", "libraries", "picky-*.lua"))
		require.Len(t, files, 1)
		source, err := os.ReadFile(files[0])
		require.NoError(t, err)
		require.Equal(t, picky, string(source))
		require.NoError(t, os.Remove(files[0]))
		awaitCount("0")
	})
}
