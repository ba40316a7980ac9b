package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// probes are the commands from which client libraries deduce the topology. Valkey answers
// CLUSTER KEYSLOT without a cluster too, and diskv refuses it like Redis.
const probes = `
	CLUSTER / CLUSTER NOSUCH / CLUSTER HELP / CLUSTER INFO / CLUSTER INFO x / CLUSTER NODES / CLUSTER SLOTS / CLUSTER SHARDS
	CLUSTER MYID / CLUSTER LINKS / CLUSTER KEYSLOT / CLUSTER REPLICAS x / CLUSTER SLAVES x
	CLUSTER COUNTKEYSINSLOT 1 / CLUSTER COUNTKEYSINSLOT x / CLUSTER GETKEYSINSLOT 1 1 / CLUSTER COUNT-FAILURE-REPORTS x
	CLUSTER RESET / CLUSTER FAILOVER / CLUSTER MEET 127.0.0.1 1 / CLUSTER ADDSLOTS 1 / ASKING / ASKING x
	MULTI / CLUSTER INFO / CLUSTER COUNTKEYSINSLOT 1 / SELECT 2 / MSET a 1 b 2 / EXEC / MGET a b / SELECT 16 / SELECT 0
	CONFIG GET cluster-enabled / CONFIG GET replica-read-only / CONFIG GET slave-read-only / CONFIG GET replicaof
	CONFIG GET slaveof / CONFIG GET replica-priority / CONFIG GET replica-serve-stale-data / CONFIG GET databases
	CONFIG GET timeout / CLIENT LIST TYPE replica / CLIENT LIST TYPE master / INFO cluster / INFO sentinel
	SET probe x PX 1 NX / GET __Booksleeve_TieBreak`

// topologyFields are the lines of INFO that describe the topology.
var topologyFields = regexp.MustCompile(`(?m)^(redis_mode|role|connected_slaves|slave\d+|slave_repl\w*|master_(host|port|link\w*|sync\w*|failover_state)|cluster_(enabled|connections)):.*$`)

func TestProbesOfAStandaloneRedis(t *testing.T) {
	t.Parallel()
	redis := startRedis(t)
	leader, follower := startGroup(t)
	single := process.StartGroup(t, process.Options{Size: 1}).Members[0]
	for name, m := range map[string]*process.Member{"leader": leader, "follower": follower, "single": single} {
		for _, version := range []string{"2", "3"} {
			t.Run(name+"/RESP"+version, func(t *testing.T) {
				p := &pair{t: t}
				for addr, to := range map[string]**process.Conn{redis: &p.redis, m.Addr: &p.diskv} {
					c, err := process.Dial(addr)
					require.NoError(t, err)
					t.Cleanup(c.Close)
					*to = c
				}
				want, got := p.do("HELLO", version)
				assert.Equal(t, modeAndRole(want), modeAndRole(got))
				want, got = p.do("INFO")
				assert.Equal(t, topologyFields.FindAllString(strings.Replace(string(want.Str), "server_mode:", "redis_mode:", 1), -1), topologyFields.FindAllString(string(got.Str), -1))
				lines := strings.ReplaceAll(strings.ReplaceAll(probes, "probe", "probe"+name+version), "\n", "/")
				if m == single { // a group offers stale reads, and its ROLE names the leader
					lines += "/ READONLY / READWRITE / WAIT 0 0"
				}
				for line := range strings.SplitSeq(lines, "/") {
					if args := strings.Fields(line); len(args) > 0 {
						want, got := p.do(args...)
						assert.Equal(t, show(want), show(got), line)
					}
				}
			})
		}
	}
}

// modeAndRole returns these two fields of HELLO.
func modeAndRole(hello resp.Value) []string {
	at := slices.IndexFunc(hello.Elems, func(v resp.Value) bool { return string(v.Str) == "mode" })
	return []string{show(hello.Elems[at+1]), show(hello.Elems[at+3])}
}
