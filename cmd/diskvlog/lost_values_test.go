package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/internal/health"
	"diskv/internal/redis/resp"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// nextStep returns the most urgent finding, as diskvctl status prints it.
func nextStep(g *inproc.Group) string {
	group := &health.Group{Name: "the group"}
	for i, address := range g.Addrs {
		m := &health.Member{ID: i, Name: fmt.Sprint("member ", i), Address: address}
		if g.Nodes[i] != nil {
			m.Facts = health.ReadInfo(resp.InfoFields([]byte(g.Do(i, "INFO"))))
		}
		group.Members = append(group.Members, m)
	}
	group.Assess(health.Outside)
	return health.Judge(&health.Cluster{Groups: []*health.Group{group}})[0].String()
}

func TestALostValueThatBlocksEveryCopyHasAWayOut(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 3, inproc.Spilling, func(o *server.Options) { o.SegmentBytes = 4 << 10 })
		survivor := g.Leader()
		wiped, away := (survivor+1)%3, (survivor+2)%3
		g.Stop(away)
		for range 4 { // the log that it has missed is gone
			g.FillCold()
		}
		g.Stop(wiped)
		g.Stop(survivor)
		require.NoError(t, os.RemoveAll(g.Options[wiped].Dir))
		g.RotValue(survivor, "k7")
		g.Run(survivor)
		g.Run(away)
		await := func(text string) (step string) {
			t.Helper()
			for end := time.Now().Add(2 * time.Minute); !strings.Contains(step, text); time.Sleep(500 * time.Millisecond) {
				require.True(t, time.Now().Before(end), step)
				step = nextStep(g)
			}
			return step
		}
		require.NotContains(t, await("Start diskvd at "+g.Addrs[wiped]+", which may have these values"), "drop")
		g.Run(wiped)
		require.Contains(t, await("--drop-damaged-values"), `"k7"`)

		for i := range g.Nodes {
			g.Stop(i)
		}
		dir, genesis := g.Options[survivor].Dir, filepath.Join(t.TempDir(), "genesis")
		id, found := datadir.ReadIdentity(nil, dir)
		require.True(t, found)
		r := call(id.Cluster.String()+"\n", "recover", "--force-new-group", "--drop-damaged-values", "--dir", dir, "--out", genesis)
		require.Equal(t, cli.ExitOK, r.status, r.stderr)
		for i := range g.Nodes {
			output(t, cli.ExitOK, "recover", "--install", genesis, "--dir", g.Options[i].Dir, "--index", fmt.Sprint(i))
			g.Run(i)
		}
		g.AwaitReady()
		g.Do(g.Leader(), "SET", "other", "v")
		g.RequireCold(g.Leader(), "k7")
	})
}
