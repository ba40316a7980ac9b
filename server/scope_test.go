package server_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/server"
	"diskv/tests/bubble"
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
		replies := one.pipeline("MULTI", "FLUSHALL", "EXEC", script, "DISKV.ONCE k "+one.text("DISKV.SESSION")+" 1 FLUSHALL")
		for _, i := range []int{1, 3, 4} {
			require.Contains(t, replies[i], "keyspace-scope is cluster")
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

		require.Equal(t, "OK", one.do("CONFIG SET keyspace-scope group"))
		here, _ := strconv.Atoi(one.do("DBSIZE"))
		require.Equal(t, strconv.Itoa(keys+2-here), second.dialLeader().do("DBSIZE"))
		require.Equal(t, []string{"OK", "OK", "0"}, one.pipeline("CONFIG SET keyspace-scope cluster", "FLUSHALL", "DBSIZE"))
		require.Equal(t, []string{"nil", "nil"}, one.pipeline("GET "+c.keyOf(1), "GET "+c.keyOf(2)))
	})
}

func TestOtherClustersKeepTheScopeOfAGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 2, forwarding)
		one := c.groups[0].dial(0)
		require.Equal(t, []string{"OK", "0", `["keyspace-scope" "group"]`}, one.pipeline("SET "+c.keyOf(2)+" v", "DBSIZE", "CONFIG GET keyspace-scope"))
	})
}
