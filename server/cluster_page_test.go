package server_test

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// awaitPage waits until the content of a URL contains all parts, and returns it.
func awaitPage(t *testing.T, config *tls.Config, url string, parts ...string) (text string) {
	t.Helper()
	web := http.Client{Transport: &http.Transport{DialContext: sockets.DialContext, DisableKeepAlives: true, TLSClientConfig: config}, Timeout: patience}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		r, err := web.Get(url)
		require.NoError(t, err)
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		text = string(body)
		for _, part := range parts {
			require.Contains(t, text, part)
		}
	}, patience, 50*time.Millisecond)
	return text
}

func TestPageGathersReportsWithSecretAndTLS(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dir, config := newAuthority(t)
		g := steadyGroup(t, 3, withTLS(dir), secured, func(o *server.Options) { o.SlowSync = 0 })
		for _, n := range g.nodes {
			awaitPage(t, config, "https://default:"+firstPassword+"@"+n.HTTPAddr()+"/cluster.json", `"can_lose":1,"findings":[]`, `"soon":false,"flag":"--tls-`)
		}
	})
}

func TestPageShowsPrivateDataOnlyAfterALogin(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2)
		c, host := g.dialLeader(), g.nodes[g.follower()].HTTPAddr()
		for _, line := range []string{
			"ACL SETUSER admin on >a +@all", "ACL SETUSER watcher on >w +info", "ACL SETUSER slow on >s +info +slowlog|get",
			"CLIENT SETNAME private-name", "CONFIG SET slowlog-log-slower-than 0", "SET private-key private-value", "CONFIG SET slowlog-log-slower-than -1",
		} {
			require.Equal(t, "OK", c.do(line))
		}
		awaitPage(t, nil, "http://admin:a@"+host+"/cluster.json", "private-key", "private-value", "private-name")
		require.NotContains(t, awaitPage(t, nil, "http://slow:s@"+host+"/cluster.json", "private-key"), "private-name")
		for _, visitor := range []string{"", "default:any@", "watcher:w@"} {
			for path, part := range map[string]string{
				"/cluster.json?member=" + g.Addrs[g.leader()]: `"command":"set"`, "/status.json": "slots", "/charts.json?period=5m": "points",
			} {
				require.NotRegexp(t, `private-|"client":|"host":`, awaitPage(t, nil, "http://"+visitor+host+path, part), visitor)
			}
		}
		require.Equal(t, "OK", c.do("ACL SETUSER watcher +diskv.report"))
		require.Equal(t, "OK", c.do("AUTH watcher w"))
		require.Contains(t, c.do("DISKV.REPORT state"), "-NOPERM only members")
	})
}

func TestPageNamesLargeKeysOnlyToThoseWhoMayListThem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 1)
		c, host := g.dial(0), g.nodes[0].HTTPAddr()
		for _, line := range []string{
			"ACL SETUSER admin on >a +@all", "ACL SETUSER watcher on >w +info +slowlog", "ACL SETUSER first on >f +info +scan +select db=0",
			"CONFIG SET slowlog-log-slower-than -1", "SLOWLOG RESET", "SET private-0 " + strings.Repeat("v", 5000), "SELECT 3", "SET private-3\xff v",
		} {
			require.Equal(t, "OK", c.do(line))
		}
		require.Equal(t, "OK", c.do("SELECT 0"))
		size := `"type":"string","bytes":` + c.do("MEMORY USAGE private-0")
		awaitPage(t, nil, "http://admin:a@"+host+"/cluster.json", `[{"db":0,"name":"\"private-0\"",`+size, `"\"private-3\\xff\""`)
		require.NotContains(t, awaitPage(t, nil, "http://first:f@"+host+"/cluster.json", "private-0", `"db":3`), "private-3")
		for _, visitor := range []string{"", "watcher:w@"} {
			require.NotContains(t, awaitPage(t, nil, "http://"+visitor+host+"/cluster.json", size), "private-")
		}
	})
}

func TestPageShowsAPipelineInOneRow(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := steadyGroup(t, 2) // a write must take time, also in a bubble
		c := g.dial(g.leader())
		require.Equal(t, "OK", c.do("CONFIG SET slowlog-log-slower-than 0"))
		c.pipeline(slices.Repeat([]string{"SET k v", "INCR n"}, 20)...)
		text := awaitPage(t, nil, "http://"+g.nodes[g.leader()].HTTPAddr()+"/cluster.json", `"others":39`)
		require.Len(t, regexp.MustCompile(`"command":"(set|incr)"`).FindAllString(text, -1), 1)
	})
}

func TestChartsIncludeMembersWithoutHTTP(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := groupOf(t, inproc.StartSteady(t, 2, func(o *server.Options) {
			if o.Index == 0 {
				o.HTTP = "127.0.0.1:0"
			}
		}))
		const connections = 30
		for range connections {
			require.Equal(t, "PONG", g.dial(1).do("PING"))
		}
		require.Eventually(t, func() bool {
			_, text := g.get(0, "/charts.json?period=5m")
			var charts struct{ Points [][]float64 }
			_ = json.NewDecoder(strings.NewReader(text)).Decode(&charts)
			return len(charts.Points) > 0 && charts.Points[len(charts.Points)-1][4] >= connections
		}, patience, 100*time.Millisecond)
		code, _ := g.get(0, "/charts.json?period=ever")
		require.Equal(t, http.StatusBadRequest, code)
	})
}
