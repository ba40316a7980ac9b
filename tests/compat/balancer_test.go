package compat

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/valkey-io/valkey-go"

	"diskv/tests/support/process"
)

// plainClients returns a function for each library that opens one connection to one server.
func plainClients() map[string]func(t *testing.T, addr string) store {
	clients := map[string]func(*testing.T, string) store{
		"go-redis": func(t *testing.T, addr string) store {
			t.Helper()
			db := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: patience})
			t.Cleanup(func() { _ = db.Close() })
			return goRedis{db}
		},
		"valkey-go": func(t *testing.T, addr string) store {
			t.Helper()
			db, err := valkey.NewClient(valkey.ClientOption{InitAddress: []string{addr}, PipelineMultiplex: -1, ConnWriteTimeout: patience})
			require.NoError(t, err)
			t.Cleanup(db.Close)
			return valkeyGo{db}
		},
	}
	for _, d := range drivers {
		clients[d.name] = func(t *testing.T, addr string) store {
			t.Helper()
			return startForeign(t, slices.Concat(d.command, []string{"plain", addr})...)
		}
	}
	return clients
}

// tenant is a client that counts on keys of its own, and compares each reply with the earlier ones.
type tenant struct {
	store
	name    string
	counts  []int64 // the last acknowledged value of each counter
	written int64   // likewise, of the register
	rounds  atomic.Int64
	// incidents are errors and repeated increments. Only a broken connection excuses them.
	incidents []string
}

// round increments the counters, alone or in a pipeline, and then reads and writes a register.
// It returns an error if an acknowledged write is lost.
func (c *tenant) round(ctx context.Context, n int64) error {
	got, err := increment(ctx, c, keysOf(c.name+":", len(c.counts)), n%2 == 0)
	if err != nil {
		c.incidents = append(c.incidents, err.Error())
		return nil
	}
	for i, count := range got {
		if count <= c.counts[i] {
			return fmt.Errorf("counter %d went from %d to %d", i, c.counts[i], count)
		}
		if count > c.counts[i]+1 {
			c.incidents = append(c.incidents, fmt.Sprintf("counter %d went from %d to %d", i, c.counts[i], count))
		}
	}
	c.counts = got
	value, err := c.Get(ctx, c.name)
	if read, _ := strconv.ParseInt(value, 10, 64); err == nil && read < c.written {
		return fmt.Errorf("the register went from %d to %q", c.written, value)
	}
	if err == nil {
		err = c.Set(ctx, c.name, fmt.Sprint(c.written+1))
	}
	if err != nil {
		c.incidents = append(c.incidents, err.Error())
		return nil
	}
	c.written++
	c.rounds.Add(1)
	return nil
}

// Each library has a client at every member, through a load balancer. The leader is killed and
// restarted twice. No client loses an acknowledged write. The clients of the other members see
// no error, and each of their increments counts once.
func TestClientsThroughALoadBalancer(t *testing.T) {
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}})
	libraries := plainClients()
	var names []string
	for library := range libraries {
		names = append(names, keysOf(library+".", len(g.Members))...)
	}
	b := startBalancer(t, g, names...)
	var tenants []*tenant
	for library, open := range libraries {
		for _, name := range keysOf(library+".", len(g.Members)) {
			c := &tenant{store: open(t, b.addrs[name]), name: name, counts: make([]int64, 5)}
			require.NoError(t, c.Set(patiently(t), name, "0"))
			tenants = append(tenants, c)
		}
	}
	for _, m := range g.Members {
		require.Len(t, b.clientsOf(t, m), len(libraries), "each library has a client at %s", m.Name)
	}

	for range 2 {
		hit := countWhileTheLeaderDies(t, b, tenants)
		require.Less(t, len(hit), len(tenants))
		for _, c := range tenants {
			if hit[c.name] == 0 {
				assert.Empty(t, c.incidents, "%s used another member than the leader", c.name)
			} else {
				t.Logf("%s lost its member: %.200q", c.name, c.incidents)
			}
			c.incidents = nil
		}
	}
	for _, m := range g.Members {
		for _, c := range tenants {
			for i, key := range keysOf(c.name+":", len(c.counts)) {
				count, err := m.Do("GET", key)
				require.NoError(t, err)
				require.Equal(t, fmt.Sprint(c.counts[i]), count, "%s at %s", key, m.Name)
			}
		}
	}
}

// countWhileTheLeaderDies kills and restarts the leader while the tenants work. It returns
// those that were connected to it.
func countWhileTheLeaderDies(t *testing.T, b *balancer, tenants []*tenant) (hit map[string]int) {
	t.Helper()
	running, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()
	ctx := patiently(t)
	for _, c := range tenants {
		working.Go(func() {
			for n := int64(0); process.Sleep(running, time.Millisecond); n++ {
				if !assert.NoError(t, c.round(ctx, n), c.name) {
					return
				}
			}
		})
	}
	progress := func() {
		for _, c := range tenants {
			want := c.rounds.Load() + 3
			require.Eventually(t, func() bool { return c.rounds.Load() >= want }, patience, time.Millisecond, c.name)
		}
	}
	progress()
	leader, err := b.group.Leader(ctx)
	require.NoError(t, err)
	hit = b.clientsOf(t, leader)
	leader.Kill()
	progress()
	require.NoError(t, leader.Start())
	require.NoError(t, leader.Ready(ctx))
	b.awaitMembers(t)
	progress()
	return hit
}

// The workers of all job queues spread their connections over all members, through a load
// balancer. The leader is killed twice, while each chain is in the middle of a job. Every job
// is done. A library may repeat a job after a broken connection.
//
// The jobs go on only after the member's restart. So none is on its way while a worker replaces
// its connections: Sidekiq and Celery lose such a job, as with Redis.
func TestJobQueuesThroughALoadBalancer(t *testing.T) { hotAndCold(t, jobQueuesThroughALoadBalancer) }

func jobQueuesThroughALoadBalancer(t *testing.T, s storage) {
	t.Helper()
	const kills = 2
	g := s.startGroup(t, steady)
	libraries := slices.Sorted(maps.Keys(jobQueues))
	b, gates := startBalancer(t, g, libraries...), t.TempDir()
	for _, library := range libraries {
		jobQueues[library](t, b.addrs[library], gates)
	}
	eachChain := func(visit func(key string)) {
		for _, library := range libraries {
			for _, key := range keysOf(library+":", chains) {
				visit(key)
			}
		}
	}
	gate := func(key string, round int) string { return filepath.Join(gates, fmt.Sprint(key, ":", round*gateEvery)) }
	awaitGates := func(round int) {
		eachChain(func(key string) {
			require.Eventually(t, func() bool { _, err := os.Stat(gate(key, round)); return err == nil }, patience, 10*time.Millisecond, gate(key, round))
		})
	}
	for round := 1; round <= kills; round++ {
		awaitGates(round)
		leader, err := g.Leader(patiently(t))
		require.NoError(t, err)
		hit := b.clientsOf(t, leader)
		require.True(t, round > 1 || len(hit) > 0, "the first kill breaks connections")
		t.Logf("connections to the leader: %v", hit)
		leader.Kill()
		_, err = g.Leader(patiently(t)) // the next kill hits another member
		require.NoError(t, err)
		require.NoError(t, leader.Start())
		require.NoError(t, leader.Ready(patiently(t)))
		b.awaitMembers(t)
		eachChain(func(key string) { require.NoError(t, os.Remove(gate(key, round))) })
	}
	awaitGates(kills + 1)
	s.prove(t, g.Members...)

	db := redis.NewClient(&redis.Options{Addr: g.Members[0].Addr, ReadTimeout: patience})
	defer db.Close()
	eachChain(func(key string) {
		done, err := db.LRange(patiently(t), key, 0, -1).Result()
		require.NoError(t, err)
		require.Subset(t, done, keysOf("", (kills+1)*gateEvery), key)
		t.Logf("%s: %d jobs", key, len(done))
	})
}
