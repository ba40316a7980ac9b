package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestAPlainClientSeesAllKeysOfAConvertedCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys = 40_000 // enough for a long read
		first := securedGroup(t, 1)
		one := first.dial(0)
		require.Equal(t, "OK", one.args("EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'k' .. i, 'v') end return redis.status_reply('OK')", "0", strconv.Itoa(keys)))
		require.Equal(t, "OK", one.do("ACL SETUSER lister on >pw ~* +keys"))
		c := first.convert()
		const script = "EVAL return(redis.call('DBSIZE')) 0"
		require.Equal(t, []string{"OK", "QUEUED", "[40000]", "40000"}, one.pipeline("MULTI", "DBSIZE", "EXEC", script), "one group has all keys")

		second := c.grow(3, func(o *server.Options) { o.Forward = false })
		for _, conn := range []*conn{one, second.dial(second.follower()), second.dialLeader()} {
			conn.await("cluster", "CONFIG GET keyspace-scope")
			require.Equal(t, "40000", conn.do("DBSIZE"))
			listed, err := conn.Do("KEYS", "k*")
			require.NoError(t, err)
			require.Len(t, listed.Elems, keys)
			scanned := 0
			for cursor := ""; cursor != "0"; {
				page, err := conn.Do("SCAN", "0"+cursor, "COUNT", "3000")
				require.NoError(t, err)
				cursor, scanned = string(page.Elems[0].Str), scanned+len(page.Elems[1].Elems)
			}
			require.Equal(t, keys, scanned)
			require.True(t, strings.HasPrefix(conn.do("RANDOMKEY"), `"k`))
		}
		for _, group := range []int{1, 2} {
			key := c.keyOf(group)
			slot := one.do("CLUSTER KEYSLOT " + key)
			before := one.do("CLUSTER COUNTKEYSINSLOT " + slot)
			require.Equal(t, "OK", one.do("SET "+key+" v"))
			require.NotEqual(t, before, one.do("CLUSTER COUNTKEYSINSLOT "+slot))
			require.Contains(t, one.do("CLUSTER GETKEYSINSLOT "+slot+" 100"), strconv.Quote(key))
			require.Equal(t, "1", one.do("DEL "+key))
		}
		require.Contains(t, one.do("CLUSTER COUNTKEYSINSLOT 16384"), "-ERR Invalid slot")
		require.Contains(t, one.do("CLUSTER COUNTKEYSINSLOT"), "-ERR wrong number")
		require.Contains(t, one.do("CLUSTER NOTHING"), "-ERR unknown subcommand")
		replies := one.pipeline("MULTI", "FLUSHALL", "EXEC", script, "DISKV.ONCE k "+one.text("DISKV.SESSION")+" 1 FLUSHALL")
		for _, i := range []int{1, 3, 4} {
			require.Contains(t, replies[i], "this cluster forwards")
		}
		require.Contains(t, replies[2], "-EXECABORT")
		lister := first.dial(0)
		require.Equal(t, []string{"OK", `["k7"]`}, lister.pipeline("AUTH lister pw", "KEYS k7"))
		require.Contains(t, lister.do("FLUSHALL"), "-NOPERM")

		own, err := client.Options{Password: firstPassword}.Open(t.Context(), first.opts[0].Listen)
		require.NoError(t, err)
		defer own.Close()
		scanned := 0
		for _, err := range own.Scan(t.Context(), "") {
			require.NoError(t, err)
			scanned++
		}
		require.Equal(t, keys, scanned, "the Go client asks each group")

		subscriber := first.dial(0)
		require.Equal(t, "OK", one.do("CONFIG SET notify-keyspace-events E$"))
		subscriber.do("SUBSCRIBE __keyevent@0__:set")
		for _, group := range []int{2, 1} {
			key := c.keyOf(group)
			require.Equal(t, "OK", one.do("SET "+key+" v"))
			require.NoError(t, subscriber.SendRaw("", 1))
			require.Equal(t, fmt.Sprintf(`["message" "__keyevent@0__:set" %q]`, key), subscriber.receive())
		}

		require.Equal(t, "OK", one.do("DISKV.OPTION forward no"))
		here, _ := strconv.Atoi(one.do("DBSIZE"))
		require.Equal(t, strconv.Itoa(keys+2-here), second.dialLeader().do("DBSIZE"))
		require.Equal(t, []string{"OK", "OK", "0"}, one.pipeline("DISKV.OPTION forward yes", "FLUSHALL", "DBSIZE"))
		require.Equal(t, []string{"nil", "nil"}, one.pipeline("GET "+c.keyOf(1), "GET "+c.keyOf(2)))
	})
}

func TestClientKillCoversAClusterThatForwards(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		operator := first.dial(0)
		require.Equal(t, []string{"OK", "OK"}, operator.pipeline("ACL SETUSER app on >pw +ping", "ACL SETUSER oncall on >pw +client"))
		second := first.convert().grow(3)
		require.Equal(t, "OK", operator.do("AUTH oncall pw"))
		leaked := []*conn{first.dial(0), second.dial(second.follower()), second.dialLeader()}
		for _, c := range leaked {
			c.await("OK", "AUTH app pw")
		}
		require.Equal(t, "0", operator.do("CLIENT KILL USER app ID "+second.dialLeader().do("CLIENT ID")))
		require.Equal(t, "3", operator.do("CLIENT KILL USER app"))
		for _, c := range leaked {
			c.requireClosed()
		}

		down := second.follower()
		second.stop(down)
		require.Contains(t, operator.do("CLIENT KILL USER app"), "others may stay open at "+second.opts[down].Listen)
	})
}

// countMasters counts the masters in the slot map that a library gets.
func countMasters(c *conn) int { return strings.Count(c.text("CLUSTER NODES"), "master") }

func TestTheFirstGroupChoosesTheFaceOfItsCluster(t *testing.T) {
	t.Parallel()
	for forwards, want := range map[bool]struct {
		shown, keys, refused string
		masters              int
	}{
		true:  {`["forward" "yes" "keyspace-scope" "cluster"]`, "2", "group", 1},
		false: {`["forward" "no" "keyspace-scope" "group"]`, "1", "cluster", 2},
	} {
		t.Run(fmt.Sprint("forward=", forwards), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 2, func(o *server.Options) { o.Forward = forwards == (o.Group == 1) })
				for i, g := range c.groups {
					require.Equal(t, "OK", g.dial(0).do("SET "+c.keyOf(i+1)+" v"))
				}
				for _, g := range c.groups {
					conn := g.dial(0)
					require.Equal(t, want.shown, conn.do("CONFIG GET forward keyspace-scope"))
					require.Equal(t, want.keys, conn.do("DBSIZE"))
					require.Equal(t, want.masters, countMasters(conn))
					require.Contains(t, conn.do("CONFIG SET keyspace-scope "+want.refused), "diskvctl option set forward")
					require.Equal(t, "OK", conn.do("CONFIG SET keyspace-scope "+map[bool]string{true: "cluster", false: "group"}[forwards]))
					require.Equal(t, want.shown, conn.do("CONFIG GET forward keyspace-scope"))

					conn.do("DISKV.ROUTES IDENTITY")
					require.Equal(t, "1", conn.do("DBSIZE"), "our own tools ask each group")
					require.Equal(t, 2, countMasters(conn))
				}
				require.Equal(t, want.masters+1, countMasters(c.masters.dial(0)), "a shardmaster also names itself")
			})
		})
	}
}

func TestAConversionKeepsForwardingOff(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		require.Equal(t, "OK", first.dial(0).do("DISKV.OPTION forward no"))
		second := first.convert().grow(1)
		for _, g := range []*group{first, second} {
			require.Equal(t, `["forward" "no" "keyspace-scope" "group"]`, g.dial(0).do("CONFIG GET forward keyspace-scope"))
		}
	})
}

func TestAConfigFileCannotChangeTheScope(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startCluster(t, 1, forwarding).groups[0]
		for _, line := range []string{"keyspace-scope group", "keyspace-scope cluster", "timeout 0"} {
			g.stop(0)
			g.opts[0].ConfigFile = filepath.Join(t.TempDir(), "diskv.conf")
			require.NoError(t, os.WriteFile(g.opts[0].ConfigFile, []byte(line+"\n"), 0o600))
			g.Run(0)
			g.AwaitReady()
			c := g.dial(0)
			c.await("OK", "SET k v") // a member is ready before it has applied its config again
			require.Equal(t, `["forward" "yes"]`, c.do("CONFIG GET forward"), line)
		}
	})
}

func TestAJoinEndsWhatWouldMissTheOtherGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		c := first.convert()
		cache, listener := first.dial(0), first.dial(0)
		require.Equal(t, "OK", cache.do("CLIENT TRACKING ON BCAST REDIRECT "+listener.do("CLIENT ID")), "one group has all keys")
		c.grow(1)
		for _, ended := range []*conn{cache, listener} {
			_, err := ended.Do("PING")
			require.Error(t, err)
		}
		for _, command := range []string{"CLIENT TRACKING ON BCAST", "SYNC", "PSYNC ? -1"} {
			require.Contains(t, first.dial(0).do(command), "forwards to other groups")
		}
		require.Equal(t, "OK", first.dial(0).do("DISKV.OPTION forward no"))
		require.Equal(t, "OK", first.dial(0).do("CLIENT TRACKING ON BCAST"))
	})
}

func TestAClusterThatForwardsHasEachShardChannelInAllGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, forwarding)
		channel, subscriber := c.keyOf(2), c.groups[0].dial(0)
		require.Equal(t, fmt.Sprintf(`["ssubscribe" %q 1]`, channel), subscriber.do("SSUBSCRIBE "+channel))
		for _, g := range c.groups {
			require.Equal(t, "1", g.dial(0).do("SPUBLISH "+channel+" plain"))
			g.dial(0).do("EVAL return(redis.call('SPUBLISH',KEYS[1],'logged')) 1 " + channel)
			for _, payload := range []string{"plain", "logged"} {
				require.NoError(t, subscriber.SendRaw("", 1))
				require.Equal(t, fmt.Sprintf(`["smessage" %q %q]`, channel, payload), subscriber.receive())
			}
		}
	})
}

func TestAGroupThatHasLeftClosesTheClientsOfARevokedPassword(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		operator := first.dial(0)
		require.Equal(t, []string{"OK", "OK"}, operator.pipeline("ACL SETUSER app on >leaked +ping", "ACL SETUSER other on >pw +ping"))
		c := first.convert()
		second := c.grow(1)
		leaked, other := second.dial(0), second.dial(0)
		leaked.await("OK", "AUTH app leaked")
		other.await("OK", "AUTH other pw")
		c.change("LEAVE 2")
		c.settle()

		require.Equal(t, []string{"OK", "OK"}, operator.pipeline("ACL SETUSER other >further", "ACL SETUSER app resetpass >fresh"))
		leaked.requireClosed()
		require.Equal(t, "PONG", other.do("PING"))
	})
}
