package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestMassDeletionNamesItsCulpritOnlyWithThePermissions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c, host := g.dial(0), g.nodes[0].HTTPAddr()
		for _, line := range []string{
			"CONFIG SET slowlog-log-slower-than -1",
			"ACL SETUSER admin on >p +@all", "ACL SETUSER watcher on >p +info", "ACL SETUSER slow on >p +info +slowlog|get",
			"ACL SETUSER lister on >p +info +client|list", "ACL SETUSER private-user on >p +@all ~*",
			"AUTH private-user p", "CLIENT SETNAME private-name", "MSET a 1 b 2", "FLUSHDB",
		} {
			require.Equal(t, "OK", c.do(line))
		}
		who := "User private-user at " + c.ownAddr() + " (private-name)"
		for user, sees := range map[string]struct{ who, how string }{
			"admin": {who, " with FLUSHDB"}, "lister": {who, ""}, "slow": {"A client", " with FLUSHDB"}, "watcher": {"A client", ""},
		} {
			page := awaitPage(t, nil, "http://"+user+":p@"+host+"/cluster.json",
				`"condition":"mass-deletion"`, sees.who+" deleted 2 keys of the group"+sees.how+" on ", "undo --from diskv://"+g.Addrs[0]+" --kind deletion --slot ")
			asker := g.dial(0)
			require.Equal(t, "OK", asker.do("AUTH "+user+" p"))
			info := asker.text("INFO")
			require.Contains(t, info, "mass_deletion0:keys=2,")
			require.Equal(t, sees.who == who, strings.Contains(page+info, "private-"), user)
			require.Equal(t, sees.how != "", strings.Contains(page+info, "FLUSHDB"), user)
		}
		require.Equal(t, "[]", c.do("ACL LOG"))
		for path, part := range map[string]string{
			"admin:p@" + host + "/metrics":     "diskv_mass_deletion_keys 2\n",
			"admin:p@" + host + "/status.json": "A client deleted 2 keys",
			host + "/cluster.json":             "A client deleted 2 keys",
		} {
			require.NotRegexp(t, "private-|FLUSHDB", awaitPage(t, nil, "http://"+path, part))
		}
		awaitPage(t, nil, "http://"+host+"/metrics", `diskv_finding{class="warning",kind="mass_deletion"} 1`)
		awaitPage(t, nil, "http://"+host+"/readyz", "ready")
	})
}

func TestNamesOfDeletedKeysAreAsPrivateAsArguments(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c, host := g.dial(0), g.nodes[0].HTTPAddr()
		c.pipeline("CONFIG SET slowlog-log-slower-than -1", "ACL SETUSER admin on >p +@all", "ACL SETUSER lister on >p +info +client|list")
		for _, command := range []string{"SET private:%d v", "DEL private:%d"} {
			var lines []string
			for i := range 100 {
				lines = append(lines, fmt.Sprintf(command, i))
			}
			c.pipeline(lines...)
		}
		awaitPage(t, nil, "http://admin:p@"+host+"/cluster.json", `--deleted 'private:\u003cn\u003e'`)
		for _, visitor := range []string{"", "lister:p@"} {
			page := awaitPage(t, nil, "http://"+visitor+host+"/cluster.json", "diskvctl status prints the command")
			require.NotRegexp(t, "private:|undo --from", page)
		}
		require.Equal(t, "OK", c.do("AUTH lister p"))
		require.NotContains(t, c.text("INFO"), "private:")
	})
}

func TestAnnouncementOfAMassDeletionEnds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := groupOf(t, inproc.Start(t, 1, func(o *server.Options) { o.HTTP, o.Replica.UndoTime = "127.0.0.1:0", time.Second }))
		require.Equal(t, []string{"OK", "OK"}, g.dial(0).pipeline("SET k v", "FLUSHALL"))
		metrics := "http://" + g.nodes[0].HTTPAddr() + "/metrics"
		if !bubble.Real { // a slow machine may miss that second
			awaitPage(t, nil, metrics, "diskv_mass_deletion_keys 1\n")
		}
		awaitPage(t, nil, metrics, "diskv_mass_deletion_keys 0\n")
	})
}

func TestShardMoveIsNoMassDeletionButAFlushOfTheClusterIs(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := securedGroup(t, 1)
		one := first.dial(0)
		require.Equal(t, "OK", one.args("EVAL", "for i = 1, 2000 do redis.call('SET', 'k' .. i, 'v') end return redis.status_reply('OK')", "0"))
		two := first.convert().grow(1).dial(0)
		for _, c := range []*conn{one, two} {
			c.await("cluster", "CONFIG GET keyspace-scope")
			require.NotContains(t, c.text("INFO diskv"), "mass_deletion")
		}
		require.Equal(t, []string{"OK", "OK"}, one.pipeline("CLIENT SETNAME everywhere", "FLUSHALL"))
		for group, c := range map[string]*conn{",group=1,": one, ",group=2,": two} {
			info := c.text("INFO diskv")
			require.Contains(t, info, group)
			require.Contains(t, info, "mass_deletion0_client:"+one.ownAddr()+"\r\nmass_deletion0_client_name:everywhere\r\n")
		}
	})
}
