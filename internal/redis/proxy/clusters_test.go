package proxy_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/resp"
)

func TestOnlyARestoreReplacesTheCluster(t *testing.T) {
	// Each step has the cluster at the addresses a to d, or a dash for a dead one.
	for _, c := range []struct {
		name, steps, want string
		ready             bool
	}{
		{"a restore", "111- ---- 222-", "2", true},
		{"two restores", "111- 222- 333-", "3", true},
		{"a restore of most members", "111- ---- -22-", "2", true},
		{"a stale address", "111- 1112 ---2", "1", false},
		{"the return of the group", "1112 ---2 1112", "1", true},
		{"a stale address that answers only in an outage", "111- ---- ---2", "1", false},
		{"one reused address", "111- ---- 2---", "1", false},
		{"a neighbour that takes all addresses", "1112 ---2 2222", "1", false},
		{"a stale first address", "2111", "1", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := &script{tb: t, Proxy: proxy.New(proxy.Options{Members: []string{"a", "b", "c", "d"}, Catalog: catalog{}, Name: "p"})}
			for step := range strings.FieldsSeq(c.steps) {
				for range 10 {
					s.pass(proxy.ProbeInterval)
					answerAs(s.Members(), step)
				}
			}
			require.Equal(t, c.want, s.Members().Cluster())
			require.Equal(t, c.ready, s.Members().Ready())
			conn := talk{s.Open(), s}
			s.settle()
			conn.say("AUTH secret")
			_, address := conn.Link()
			require.NotContains(t, s.Members().Foreign(), address)
		})
	}
}

func answerAs(m *proxy.Members, clusters string) {
	for i, address := range m.Addresses() {
		if clusters[i] == '-' {
			m.Failed(address, "connection refused")
		} else {
			m.Answered(address, fields("cluster_id", clusters[i:i+1], "feature_level", "0.7", "supported_level", "0.7", "ready", "yes"))
		}
	}
}

func fields(words ...string) (v resp.Value) {
	for _, word := range words {
		v.Elems = append(v.Elems, resp.Value{Str: []byte(word)})
	}
	return v
}

func TestAGroupBelowTheFloorGetsNoCommandUntilItsUpgradeEnds(t *testing.T) {
	for want, said := range map[string][]string{
		"a release before 0.7: use the proxy of its release": {"feature_level", "0.6", "supported_level", "0.6", "ready", "yes"},
		"a release before 0.7":                               {"feature_level", "0.5"},
		"level 0.6, and the proxy needs 0.7: run diskvctl":   {"feature_level", "0.6", "supported_level", "0.7", "ready", "yes"},
		"is not ready": {"feature_level", "0.1", "supported_level", "0.7", "ready", "no"},
	} {
		said = append(said, "cluster_id", "1")
		s := &script{tb: t, Proxy: proxy.New(proxy.Options{Members: []string{"a"}, Catalog: catalog{}, Name: "p"})}
		c := talk{s.Open(), s}
		c.say("GET k")
		for range 10 {
			s.pass(proxy.ProbeInterval)
			s.Members().Answered("a", fields(said...))
		}
		c.answer("")
		require.Contains(t, s.Members().Trouble(), want)

		s.states = map[string]string{"a": "yes"}
		s.pass(time.Second)
		c.answer("DISKV.RELAY p-1", push(said...)) // a load balancer has chosen another member
		c.greet()
		c.answer("GET k")
	}
}
