// Package crash kills diskvd processes and checks that no acknowledged write is
// lost.
package crash

import (
	"context"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/process"
)

var (
	kills = flag.Int("crash.kills", 3, "how many times the leader is killed under load")
	mount = flag.Bool("crash.mount", true, "mount a small file system to fill it, where that is permitted")
)

// binary is the path of the tested diskvd.
var binary string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(process.WithBinary(func(built string) int {
		binary = built
		return m.Run()
	}))
}

// patience limits the wait for an event that must happen.
const patience = 30 * time.Second

func patiently(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// newGroup starts three members and waits until they are ready. If the test
// fails, it logs their output.
func newGroup(t *testing.T, args ...string) *process.Group {
	t.Helper()
	g, err := process.NewGroup(process.Options{Binary: binary, Dir: t.TempDir(), Size: 3, Args: args})
	require.NoError(t, err)
	t.Cleanup(func() {
		g.Close()
		if t.Failed() {
			for _, m := range g.Members {
				t.Logf("member %d:\n%s", m.Index, m.Output())
			}
		}
	})
	require.NoError(t, g.Start())
	require.NoError(t, g.Ready(patiently(t)))
	return g
}

func leaderOf(t *testing.T, g *process.Group) *process.Member {
	t.Helper()
	m, err := g.Leader(patiently(t))
	require.NoError(t, err)
	return m
}

func router(t *testing.T, g *process.Group) *process.Router {
	t.Helper()
	r := g.Router()
	t.Cleanup(r.Close)
	return r
}
