package compat

import (
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"diskv/shard"
	"diskv/tests/support/process"
)

// A cluster client begins with one group. A second one joins, and the first one leaves.
func TestClusterClientsFollowAJoinAndALeave(t *testing.T) {
	t.Parallel()
	clients := map[string]func(t *testing.T, addrs []string) store{
		"go-redis": func(t *testing.T, addrs []string) store {
			t.Helper()
			db := redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs})
			t.Cleanup(func() { _ = db.Close() })
			return goRedis{db}
		},
	}
	for _, d := range drivers {
		if d.name == "node-redis" {
			continue // it closes its connection to a group without slots, and fails the commands in flight
		}
		clients[d.name] = func(t *testing.T, addrs []string) store {
			t.Helper()
			return startForeign(t, slices.Concat(d.command, []string{"cluster"}, addrs)...)
		}
	}
	for name, open := range clients {
		t.Run(name, func(t *testing.T) {
			c := &cluster{process.StartCluster(t, process.Options{Shardmasters: 1, Groups: 2, Size: 1})}
			join := func(id shard.GroupID) (uint64, error) { return c.Masters.Join(patiently(t), id, c.Group(id).Public) }
			config, err := join(1)
			require.NoError(t, err)
			c.settle(t, config)
			c.countDuring(t, open(t, c.Group(1).Public), 2, func(step int) (uint64, error) {
				switch step {
				case 0:
					config, err = join(2)
				case 1:
					config, err = c.Masters.Leave(patiently(t), 1)
				default: // the clients finish their rounds
					time.Sleep(50 * time.Millisecond)
				}
				return config, err
			})
		})
	}
}
