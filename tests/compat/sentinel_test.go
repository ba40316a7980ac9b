package compat

import (
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// Each client starts at the leader, which never returns.
func TestSentinelClientsFindTheNextLeader(t *testing.T) {
	t.Parallel()
	ctx := patiently(t)
	g := process.StartGroup(t, process.Options{Args: []string{"--forward"}})

	failover := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: g.Public})
	defer failover.Close()
	driver := func(command ...string) store { return startForeign(t, append(command, g.Public...)...) }
	clients := map[string]store{
		"go-redis": goRedis{failover},
		"redis-py": driver(python, "python/driver.py", "sentinel"),
		"ioredis":  driver("node", "node/driver.mjs", "ioredis", "sentinel"),
		"Sidekiq":  driver("ruby", "ruby/sidekiq.rb"),
	}
	writeAll := func(moment string) {
		var writing sync.WaitGroup
		begun := time.Now()
		for name, s := range clients {
			writing.Go(func() {
				assert.EventuallyWithT(t, func(t *assert.CollectT) { assert.NoError(t, s.Set(ctx, name, moment)) }, patience, 10*time.Millisecond, name)
				t.Logf("%s has written %v after the %s", name, time.Since(begun).Round(time.Millisecond), moment)
			})
		}
		writing.Wait()
	}
	writeAll("start")
	leader, err := g.Leader(ctx)
	require.NoError(t, err)
	leader.Kill()
	writeAll("kill")
}
