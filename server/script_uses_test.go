package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestTheGroupKeepsAScriptThatOnlyReadsAtAFollower(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3, forwarding, func(o *server.Options) { o.MaxMemoryBytes = 32 << 20 })
		loader := g.dialLeader()
		reader := g.dial((g.leader() + 1) % 3)
		load := func(source string) string { return strings.Trim(loader.args("SCRIPT", "LOAD", source), `"`) }
		hot, unused := load("return 7"), load("return 8")
		for i := range 100 {
			load(fmt.Sprintf("return %d --%s", i, strings.Repeat("x", 55_000)))
			require.Equal(t, "7", reader.do("EVALSHA_RO "+hot+" 0"))
			time.Sleep(10 * time.Millisecond)
		}
		require.Equal(t, "[1 0]", loader.do("SCRIPT EXISTS "+hot+" "+unused))
	})
}
