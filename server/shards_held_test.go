package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/server"
	"diskv/shard"
	"diskv/tests/support/bubble"
)

// holdShard returns three groups after a change that gives group 2 a shard of group 1, which does not fit. key is in that shard.
func holdShard(t *testing.T, options ...func(*server.Options)) (c *cluster, key string) {
	t.Helper()
	c, key = startCluster(t, 3, options...), tagIn(100, 199)
	c.change("MOVE 0-16383 3")
	c.change("MOVE 100-199 1")
	c.settle()
	require.Equal(t, "5000001", c.groups[0].dial(0).do("SETRANGE "+key+" 5000000 x"))
	require.Equal(t, "OK", c.groups[1].dial(0).do("CONFIG SET maxmemory 3mb"))
	c.change("MOVE 100-199 2")
	c.groups[0].awaitInfo(0, fmt.Sprint("misfit_shard:", shard.Of([]byte(key))))
	return c, key
}

// mapsTo reports whether the slot map of a group has a key at another group.
func mapsTo(t *testing.T, asked *group, key string, holder *group) func() bool {
	t.Helper()
	m, id, want := asked.dial(0), int64(shard.Of([]byte(key))), holder.dial(0).text("CLUSTER MYID")
	m.do("DISKV.ROUTES IDENTITY") // so that a cluster that forwards shows all groups
	return func() bool {
		slots, err := m.Do("CLUSTER", "SLOTS")
		require.NoError(t, err)
		for _, row := range slots.Elems {
			if row.Elems[0].Int <= id && id <= row.Elems[1].Int {
				return string(row.Elems[2].Elems[2].Str) == want
			}
		}
		return false
	}
}

func TestEverybodyNamesTheLeavingGroupThatStillServesAShard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, key := holdShard(t)
		one, two, three := c.groups[0], c.groups[1], c.groups[2]
		c.change("LEAVE 1")
		three.awaitInfo(0, fmt.Sprint("config_settled:", c.newest()))
		three.stop(0) // it must not depend on its memory of earlier configs
		three.start(0)
		require.Eventually(t, mapsTo(t, c.masters, key, one), patience, 20*time.Millisecond)
		require.Eventually(t, mapsTo(t, three, key, one), patience, 20*time.Millisecond)
		require.Equal(t, fmt.Sprintf("-MOVED %d %s", shard.Of([]byte(key)), one.opts[0].Listen), three.dial(0).do("STRLEN "+key))

		require.Equal(t, "OK", two.dial(0).do("CONFIG SET maxmemory 0"))
		c.settle()
		require.Eventually(t, mapsTo(t, three, key, two), patience, 20*time.Millisecond)
	})
}

func TestTheSlotMapShowsTheEndOfALongMoveAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, key := holdShard(t)
		require.Eventually(t, mapsTo(t, c.groups[2], key, c.groups[0]), patience, 20*time.Millisecond)
		require.Equal(t, "OK", c.groups[1].dial(0).do("CONFIG SET maxmemory 0"))
		c.settle()
		if !bubble.Real { // a slow machine may exceed the wait for the answer
			require.True(t, mapsTo(t, c.groups[2], key, c.groups[1])())
		}
	})
}

func TestAHeldShardIsReachedWithoutItsReceiver(t *testing.T) {
	t.Parallel()
	for name, later := range map[string]string{"by a bystander": "", "by its next owner": "MOVE 100-199 3"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c, key := holdShard(t, func(o *server.Options) { o.Forward = true })
				if later != "" {
					c.change(later)
					c.groups[2].awaitInfo(0, "shards_awaited:100")
				}
				c.groups[1].stop(0)
				require.Eventually(t, mapsTo(t, c.groups[2], key, c.groups[0]), patience, 20*time.Millisecond)
				c.groups[2].dial(0).await("5000001", "STRLEN "+key)
			})
		})
	}
}

func TestOnlyAFlushIsRefusedWhileAShardStaysAtItsSource(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, key := holdShard(t)
		one, two := c.groups[0].dial(0), c.groups[1].dial(0)
		require.Equal(t, []string{"1", "0"}, []string{one.do("DBSIZE"), two.do("DBSIZE")})
		require.Regexp(t, "^-ERR shards of this group are moving", one.do("FLUSHALL"))
		require.Regexp(t, "^-ERR shards of this group are moving", two.do("FLUSHALL"))
		for _, master := range []*conn{one, two} {
			require.Regexp(t, "^-ERR shards of this group are moving", master.do("EVAL return(redis.call('flushall')) 0"))
		}
		require.Equal(t, "OK", two.do("DISKV.OPTION forward yes"))
		require.Equal(t, "OK", two.do("FLUSHALL"))
		c.settle()
		require.Equal(t, "0", two.do("EXISTS "+key))
	})
}

func TestADrainedGroupFollowsTheLaterConfigs(t *testing.T) {
	t.Parallel()
	for _, down := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint("down=", down), func(t *testing.T) {
			c, key := startCluster(t, 3, forwarding), tagIn(100, 199)
			drained, three := c.groups[1], c.groups[2]
			c.change("LEAVE 3")
			c.settle()
			c.change("LEAVE 2")
			c.settle()
			c.masters.dialLeader().await("unknown", "DISKV.SHARDS STANDING 2 0")
			if down { // the shardmasters drop the configs meanwhile
				drained.stop(0)
			}
			c.groups = []*group{c.groups[0], three}
			for _, change := range []string{"JOIN 3 " + c.addrs(three)[0], "MOVE 0-16383 1", "MOVE 100-199 3"} {
				c.change(change)
				c.settle()
			}
			if down {
				drained.start(0)
			}
			drained.awaitInfo(0, fmt.Sprint("config_settled:", c.newest()))
			require.True(t, mapsTo(t, drained, key, three)())
			c.change("LEAVE 1")
			c.settle()
			drained.awaitInfo(0, fmt.Sprint("config_settled:", c.newest()))
			c.groups[0].stop(0)
			drained.stop(0)
			drained.start(0)

			client, subscriber := drained.dial(0), three.subscriber(0, "SUBSCRIBE news")
			require.Equal(t, "1", client.do("INCR "+key))
			require.Equal(t, "[1]", three.dial(0).do("SCRIPT EXISTS "+client.text("SCRIPT LOAD return(1)")))
			client.do("PUBLISH news m")
			require.Contains(t, subscriber.next(), "news")

			c.groups = []*group{drained, three}
			c.change("JOIN 2 " + c.addrs(drained)[0])
			c.change("MOVE 100-199 2")
			c.settle()
			require.Equal(t, "2", client.do("INCR "+key))
		})
	}
}

func TestADrainedGroupLeavesItsNumberToNewMachines(t *testing.T) {
	t.Parallel()
	for pause := time.Duration(0); pause < time.Second; pause += 300 * time.Millisecond {
		bubble.Run(t, fmt.Sprint(pause), func(t *testing.T) {
			c := startCluster(t, 2)
			old := c.groups[1]
			fresh := startGroup(t, 1, func(o *server.Options) {
				o.Service, o.Group, o.Shardmasters = paxos.ServiceSharded, 2, c.addrs(c.masters)
			})
			time.Sleep(pause) // for each phase of its questions to the shardmasters
			c.change("LEAVE 2")
			c.settle()
			c.masters.dialLeader().await("unknown", "DISKV.SHARDS STANDING 2 0")
			c.groups[1] = fresh
			c.change("JOIN 2 " + c.addrs(fresh)[0])
			c.settle()
			time.Sleep(3 * time.Second)
			require.Less(t, old.dial(0).infoNumber("config"), float64(c.newest()))
		})
	}
}
