package compat

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/go-redis/redis_rate/v10"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// counter returns the next number. A rate limiter counts its requests, and a lock
// protects a read and a write of the key.
type counter func(ctx context.Context, key string) (int64, error)

// libraryCounters returns a counter for each library.
func libraryCounters(t *testing.T, db *redis.Client) map[string]counter {
	t.Helper()
	const pause = 10 * time.Millisecond
	addr := db.Options().Addr
	readAndWrite := func(ctx context.Context, key string) (int64, error) {
		n, err := db.Get(ctx, key).Int64()
		if err != nil && !errors.Is(err, redis.Nil) {
			return 0, err
		}
		return n + 1, db.Set(ctx, key, n+1, 0).Err()
	}
	redisPy := startForeign(t, python, "python/driver.py", "plain", addr)
	require.NoError(t, redisPy.do(patiently(t), foreignRequest{Op: "use_django", Key: "redis://" + addr + "/1"}, new(any)))
	return map[string]counter{
		"django": func(ctx context.Context, key string) (n int64, err error) {
			err = redisPy.do(ctx, foreignRequest{Op: "incr_cached", Key: key}, &n)
			return n, err
		},
		"connect-redis":    startForeign(t, "node", "node/driver.mjs", "connect-redis", "plain", addr).Incr,
		"redis-sessions":   startForeign(t, "node", "node/driver.mjs", "redis-sessions", "plain", addr).Incr,
		"node-redlock":     startForeign(t, "node", "node/driver.mjs", "redlock", "plain", addr).Incr,
		"rate-limit-redis": startForeign(t, "node", "node/driver.mjs", "rate-limit-redis", "plain", addr).Incr,
		"redis-py": func(ctx context.Context, key string) (n int64, err error) {
			err = redisPy.do(ctx, foreignRequest{Op: "incr_locked", Key: key}, &n)
			return n, err
		},
		"redsync": func(ctx context.Context, key string) (int64, error) {
			mutex := redsync.New(goredis.NewPool(db)).NewMutex("lock:"+key,
				redsync.WithExpiry(time.Hour), redsync.WithRetryDelay(pause), redsync.WithTries(int(patience/pause)))
			if err := mutex.LockContext(ctx); err != nil {
				return 0, err
			}
			n, err := readAndWrite(ctx, key)
			_, extending := mutex.ExtendContext(ctx)
			_, unlocking := mutex.UnlockContext(ctx)
			return n, errors.Join(err, extending, unlocking)
		},
		"redislock": func(ctx context.Context, key string) (int64, error) {
			lock, err := redislock.Obtain(ctx, db, "lock:"+key, time.Hour, &redislock.Options{RetryStrategy: redislock.LinearBackoff(pause)})
			if err != nil {
				return 0, err
			}
			n, err := readAndWrite(ctx, key)
			return n, errors.Join(err, lock.Refresh(ctx, time.Hour, nil), lock.Release(ctx))
		},
		"redis_rate": func(ctx context.Context, key string) (int64, error) {
			result, err := redis_rate.NewLimiter(db).Allow(ctx, key, redis_rate.Limit{Rate: 1, Period: time.Hour, Burst: 1000})
			if err != nil {
				return 0, err
			}
			return int64(result.ResetAfter.Round(time.Hour) / time.Hour), nil
		},
	}
}

// Two users of each library count through a load balancer, while the leader is killed. They
// see no error, and every number once. Their connections lead to the followers, because a lock
// whose reply is lost stays taken until it expires.
func TestLibrariesWithScriptsOutliveTheLeader(t *testing.T) {
	t.Parallel()
	const users, rounds = 2, 20
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}})
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	b := startBalancer(t, g, "libraries")
	b.drain(t, leader)
	db := redis.NewClient(&redis.Options{Addr: b.addrs["libraries"], ReadTimeout: patience})
	defer db.Close()
	ctx := patiently(t)
	sha, err := db.ScriptLoad(ctx, "return 1").Result()
	require.NoError(t, err)

	libraries := libraryCounters(t, db)
	var halfway, done sync.WaitGroup
	halfway.Add(users * len(libraries))
	killed := make(chan struct{})
	numbers := make(map[string][]int64)
	for name, next := range libraries {
		numbers[name] = make([]int64, users*rounds)
		for own := range slices.Chunk(numbers[name], rounds) {
			done.Go(func() {
				for i := range own {
					switch i {
					case rounds / 2:
						halfway.Done()
						halfway.Wait()
					case rounds - 1:
						<-killed
					}
					var err error
					own[i], err = next(ctx, name)
					assert.NoError(t, err, name)
				}
			})
		}
	}
	halfway.Wait()
	leader.Kill()
	close(killed)
	done.Wait()

	for name, got := range numbers {
		slices.Sort(got)
		for i, n := range got {
			require.Equal(t, int64(i+1), n, "%s: %v", name, got)
		}
	}
	require.NoError(t, db.EvalSha(ctx, sha, nil).Err(), "the next leader has the script")
}
