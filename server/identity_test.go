package server_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/datadir"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// impatient makes a member give up a forwarded command soon.
func impatient(o *server.Options) { o.Replica.RequestTimeout = 300 * time.Millisecond }

// await repeats a command until it has a reply.
func (c *conn) await(want, line string) {
	c.t.Helper()
	require.EventuallyWithT(c.t, func(t *assert.CollectT) { assert.Contains(t, c.do(line), want, line) }, patience, 5*time.Millisecond)
}

// Each stranger serves every shard at the address of group 1.
func TestAnotherStoreAtTheAddressOfAGroupGetsNothing(t *testing.T) {
	t.Parallel()
	plain := func(t *testing.T, at func(*server.Options)) *group {
		t.Helper()
		return startGroup(t, 1, at)
	}
	rehearsal := func(t *testing.T, at func(*server.Options)) *group {
		t.Helper()
		return startCluster(t, 1, at).groups[0]
	}
	for name, test := range map[string]struct {
		stranger       func(*testing.T, func(*server.Options)) *group
		withoutMasters bool
		reason         string
	}{
		"plain":                    {plain, false, "a plain group"},
		"rehearsal":                {rehearsal, false, "the shardmasters do not know as their group 1"},
		"rehearsal, after a start": {rehearsal, true, "knows neither this group nor its shardmasters"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 2, forwarding, impatient)
				one, two, key := c.groups[0], c.groups[1], c.keyOf(1)
				two.dial(0).await("OK", "SET "+key+" old")
				one.stop(0)
				if test.withoutMasters {
					c.masters.stop(0)
					two.stop(0)
					two.start(0)
					two.awaitReady()
				}
				stranger := test.stranger(t, func(o *server.Options) { o.Listen = one.opts[0].Listen })
				client, direct, subscriber := two.dial(0), stranger.dial(0), stranger.dial(0)
				subscriber.do("SUBSCRIBE news")
				for _, line := range []string{"GET " + key, "SET " + key + " new", "BLPOP " + key + "list 1"} {
					reply := client.do(line)
					require.Contains(t, reply, "-CLUSTERDOWN the command was not executed", line)
				}
				two.awaitLog(0, test.reason)
				client.do("PUBLISH news ours")
				direct.do("PUBLISH news theirs")
				require.Contains(t, subscriber.do("PING"), "theirs")
				require.Equal(t, "0", direct.do("DBSIZE"))

				stranger.stop(0)
				one.start(0)
				client.await(`"old"`, "GET "+key)
			})
		})
	}
}

func TestAGroupKeepsItsShardmastersBesideOthersAtTheirAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		g := c.groups[0]
		ours := c.masters.dial(0).do("DISKV.ROUTES IDENTITY")[len(`["cluster_id" `):][:18]
		g.dial(0).await(`"shardmasters_id" `+ours, "DISKV.ROUTES IDENTITY")
		c.masters.stop(0)
		startGroup(t, 1, func(o *server.Options) {
			was := c.masters.opts[0]
			o.Service, o.Group, o.Listen, o.Peers = was.Service, was.Group, was.Listen, was.Peers
		})
		g.awaitLog(0, "which does not know this group")
		require.Contains(t, g.dial(0).do("DISKV.ROUTES IDENTITY"), `"shardmasters_id" `+ours)
	})
}

func TestAJoinAtTheAddressOfAnotherClusterGivesItNoCommand(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, foreign := startCluster(t, 1, forwarding, impatient), startCluster(t, 2).groups[1]
		client := c.groups[0].dial(0)
		c.change("JOIN 2 " + foreign.opts[0].Listen)
		c.masters.awaitLog(0, "gets no requests")
		c.groups[0].awaitLog(0, "gets no requests")
		require.Equal(t, "OK", client.do("SET "+c.keyOf(2)+" v"), "the shard stays until its group comes")
		require.Equal(t, "0", foreign.dial(0).do("DBSIZE"))
	})
}

func TestARetiredIncarnationGetsNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, forwarding, impatient)
		one, client, key := c.groups[0], c.groups[1].dial(0), c.keyOf(1)
		client.await("OK", "SET "+key+" old")
		one.stop(0)
		retired, genesis := one.opts[0], filepath.Join(t.TempDir(), "genesis")
		survivor, err := datadir.OpenSurvivor(retired.Dir)
		require.NoError(t, err)
		_, err = survivor.WriteGenesis(genesis)
		require.NoError(t, err)
		survivor.Close()
		one.opts[0].Dir = t.TempDir()
		require.NoError(t, datadir.InstallGenesis(genesis, one.opts[0].Dir, 0))
		one.start(0)
		client.await("OK", "SET "+key+" new")

		one.stop(0)
		retired.Shardmasters = []string{retired.Listen + "-cut-off"} // so it never learns that it is retired
		one.opts[0] = retired
		one.start(0)
		one.dial(0).await(`"old"`, "GET "+key)
		require.Contains(t, client.do("SET "+key+" lost"), "-CLUSTERDOWN the command was not executed")
		c.groups[1].awaitLog(0, "the shardmasters do not know as their group 1")
	})
}

func TestShardmastersWaitForAGroupThatIsConverting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := securedGroup(t, 3)
		c := g.newShardmasters()
		// This is the first step of a conversion. A whole one may end before the first question of the shardmasters.
		c.change("JOIN 1 " + strings.Join(c.addrs(g), " ") + " IF 0")
		c.masters.awaitLog(0, "waiting for a plain group")
		c.create()
		time.Sleep(time.Second)
		require.NotContains(t, c.masters.logs[0].String(), "stop that process")
		for i := range 3 {
			require.NotContains(t, g.logs[i].String(), "stop that process")
		}
	})
}
