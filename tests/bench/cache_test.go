package bench

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// The cache holds a tenth of the keys. A step looks up some keys at once, and then stores the missing ones.
const (
	cacheUniverse, cacheKeys = 200_000, 20_000
	cacheValueBytes          = 500
	stepKeys                 = 200
	phaseSteps               = 750
)

// cache is a server, or the members of a group. Steps take the connections in turn.
type cache struct {
	b     *testing.B
	conns []*process.Conn
	steps int
}

func dialCache(b *testing.B, addrs ...string) *cache {
	b.Helper()
	c := &cache{b: b}
	for _, addr := range addrs {
		var conn *process.Conn
		require.NoError(b, process.Await(b.Context(), "the server listens", func() (err error) {
			conn, err = process.Dial(addr)
			return err
		}))
		b.Cleanup(conn.Close)
		c.conns = append(c.conns, conn)
	}
	return c
}

func (c *cache) pipeline(commands ...[]string) (replies []resp.Value) {
	conn := c.conns[c.steps%len(c.conns)]
	var request []byte
	for _, words := range commands {
		request = resp.AppendStrings(resp.AppendArray(request, len(words)), words...)
	}
	require.NoError(c.b, conn.SendRaw(string(request), len(commands)))
	for range commands {
		v, err := conn.Receive()
		require.NoError(c.b, err)
		require.NoError(c.b, v.Err())
		replies = append(replies, v)
	}
	return replies
}

// step returns the number of hits.
func (c *cache) step(keys []string) int {
	c.steps++
	var writes [][]string
	for i, v := range c.pipeline(append([]string{"MGET"}, keys...))[0].Elems {
		if len(v.Str) == 0 {
			writes = append(writes, []string{"SET", keys[i], strings.Repeat("v", cacheValueBytes), "EX", "3600"})
		}
	}
	c.pipeline(writes...)
	return len(keys) - len(writes)
}

// limit gives the cache the memory that it needs for cacheKeys, because the servers count differently.
func (c *cache) limit(policy string) {
	for first := 0; first < cacheKeys; first += stepKeys {
		var keys []string
		for i := range stepKeys {
			keys = append(keys, cacheKey(-1-first-i))
		}
		c.step(keys)
	}
	_, rest, _ := strings.Cut(string(c.pipeline([]string{"INFO", "memory"})[0].Str), "used_memory:")
	c.pipeline([]string{"FLUSHALL"}, []string{"CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", strings.Fields(rest)[0]})
}

func cacheKey(n int) string { return fmt.Sprintf("key:%010d", n) }

// cacheLoad returns the keys of each step. Their popularity follows Zipf's law, with the exponent 0.99 of
// YCSB. With scans, every second key belongs to an endless scan.
func cacheLoad(scans bool) func() []string {
	sums, sum := make([]float64, cacheUniverse), 0.0
	for i := range sums {
		sum += math.Pow(float64(i+1), -0.99)
		sums[i] = sum
	}
	chance, scanned := rand.New(rand.NewPCG(1, 2)), cacheUniverse
	return func() (keys []string) {
		for i := range stepKeys {
			n, _ := slices.BinarySearch(sums, chance.Float64()*sum)
			if scans && i%2 == 0 {
				scanned++
				n = scanned
			}
			keys = append(keys, cacheKey(n))
		}
		return keys
	}
}

// A group of three and Valkey get the same steps at the same times. The group serves them at each
// member in turn, and loses its leader before the last phase. valkey-server must be in the PATH.
func BenchmarkHitRatio(b *testing.B) {
	for policy := range strings.FieldsSeq("allkeys-lru allkeys-lfu allkeys-random volatile-lru volatile-lfu volatile-random volatile-ttl") {
		for _, load := range []string{"zipf", "scans"} {
			b.Run(policy+"/"+load, func(b *testing.B) {
				measure(b, func(int) figures { return compareHits(b, policy, cacheLoad(load == "scans")) })
			})
		}
	}
}

func compareHits(b *testing.B, policy string, next func() []string) figures {
	b.Helper()
	ports, err := process.FreePorts(1)
	require.NoError(b, err)
	_, port, _ := strings.Cut(ports[0], ":")
	server, err := process.Spawn(exec.Command("valkey-server", "--bind", "127.0.0.1", "--port", port, "--save", ""), filepath.Join(b.TempDir(), "log"))
	require.NoError(b, err)
	defer server.Kill()
	g := process.StartGroup(b, process.Options{StoreArgs: []string{"--forward"}})
	defer g.Kill()
	valkey, diskv := dialCache(b, ports[0]), dialCache(b, g.Public...)
	valkey.limit(policy)
	diskv.limit(policy)
	phase := func() (theirs, ours float64) {
		for range phaseSteps {
			keys := next()
			theirs, ours = theirs+float64(valkey.step(keys)), ours+float64(diskv.step(keys))
		}
		return 100 * theirs / (phaseSteps * stepKeys), 100 * ours / (phaseSteps * stepKeys)
	}
	phase() // fills the caches
	theirs, ours := phase()

	leader, err := g.Leader(b.Context())
	require.NoError(b, err)
	leader.Kill()
	diskv.conns = slices.Delete(diskv.conns, leader.Index, leader.Index+1)
	theirsLater, oursLater := phase()
	return figures{"%-valkey": theirs, "points-ahead": ours - theirs, "points-ahead-after-failover": oursLater - theirsLater}
}
