package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/server"
	"diskv/snapshot"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

// stateIn returns the hard state in a snapshot file.
func stateIn(t *testing.T, file string) paxos.HardState {
	t.Helper()
	info, err := snapshot.Verify(vfs.OS, file)
	require.NoError(t, err)
	h, err := paxos.DecodeHardState(info.Header.State)
	require.NoError(t, err)
	return h
}

// A single node grows to three members, and loses the one in the middle.
func TestToolsFollowTheMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, inproc.Joinable, func(o *server.Options) { o.Replica.IdleTime = time.Hour }) // the log stays
		g.Join()
		g.Join()
		require.Eventually(t, func() bool {
			c, err := process.Dial(g.Addrs[0])
			require.NoError(t, err)
			defer c.Close()
			v, err := c.Do("DISKV.MEMBERS", "REMOVE", "1")
			return err == nil && v.Err() == nil
		}, patience, tick)
		require.ErrorAs(t, g.AwaitEnd(1), new(*datadir.RetiredError))
		g.AwaitMembers(func(m *paxos.Membership) bool { return m.All() == 0b101 })
		g.Stop(0)
		g.Stop(2)
		founder, out := g.Options[0].Dir, t.TempDir()

		require.Contains(t, call("", "info", founder).stdout, "2 voters after change")
		require.Contains(t, call("", "info", g.Options[1].Dir).stdout, "member 1 was removed")
		require.Regexp(t, `change .* membership 1: 0 at ".*", 1 at ".*" joining`, call("", "dump", founder).stdout)
		require.Equal(t, cli.ExitOK, call("", "verify", founder, g.Options[2].Dir).status)

		copied, replayed, recovered := filepath.Join(out, "copied"), filepath.Join(out, "replayed"), filepath.Join(out, "recovered")
		require.Equal(t, cli.ExitOK, call("", "replay", founder, "--until", "end", "--out", copied).status)
		require.EqualValues(t, 0b101, stateIn(t, copied).Members.Voters)
		require.Equal(t, cli.ExitOK, call("", "replay", founder, "--until", "end", "--new-group", "--out", replayed).status)
		id, _ := datadir.ReadIdentity(nil, founder)
		forced := call(id.Cluster.String()+"\n", "recover", "--force-new-group", "--dir", founder, "--out", recovered)
		require.Contains(t, forced.stdout, "The old voters were "+g.Addrs[0]+","+g.Addrs[2])
		for _, genesis := range []string{replayed, recovered} {
			require.Nil(t, stateIn(t, genesis).Members)
			require.Equal(t, 2, datadir.Members(stateIn(t, genesis)))
		}

		spoil(t, founder, strings.Repeat(garbage, 30))
		refused := call("", "repair", "--accept-torn-tail", founder)
		require.Equal(t, exitSuspect, refused.status)
		require.Contains(t, refused.stdout, "If fewer than 2 of its 2 members are intact")
	})
}
