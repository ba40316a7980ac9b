package compat

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// Each library runs endless chains of jobs. Job n appends n to the list LIBRARY:CHAIN, and
// enqueues job n+1. A lost job stops its chain, and a doubled job shows in the list.
const chains = 2

// If the workers have a directory of gates, every tenth job first creates the file
// LIBRARY:CHAIN:n in it, and waits for its removal.
const gateEvery = 10

// jobQueues has the function that starts the workers of each library.
var jobQueues = map[string]func(t *testing.T, addr, gates string){
	"asynq":   startAsynq,
	"bullmq":  worker("node", "node/jobs.mjs"),
	"celery":  worker(python, "python/jobs.py"),
	"sidekiq": worker("sidekiq", "-r", "./ruby/jobs.rb"),
}

// Workers use a follower, while the leader is killed twice.
func TestJobQueuesOutliveTheLeader(t *testing.T) { hotAndCold(t, jobQueuesOutliveTheLeader) }

func jobQueuesOutliveTheLeader(t *testing.T, s storage) {
	t.Helper()
	for library, start := range jobQueues {
		t.Run(library, func(t *testing.T) {
			g := s.startGroup(t)
			leader, err := g.Leader(patiently(t))
			require.NoError(t, err)
			used := g.Members[(leader.Index+1)%len(g.Members)]
			db := redis.NewClient(&redis.Options{Addr: used.Addr, ReadTimeout: patience})
			defer db.Close()
			start(t, used.Addr, "")
			for range 2 {
				requireProgress(t, db, library)
				if leader, err = g.Leader(patiently(t)); leader == used { // it becomes a follower again
					require.NoError(t, used.Pause())
					leader, err = g.Leader(patiently(t))
					require.NoError(t, used.Resume())
				}
				require.NoError(t, err)
				requireProgress(t, db, library)
				leader.Kill()
				requireProgress(t, db, library)
				require.NoError(t, leader.Start())
				require.NoError(t, g.Ready(patiently(t)))
			}
			s.prove(t, used)
		})
	}
}

// requireProgress waits for further jobs of each chain, and requires each job once.
func requireProgress(t *testing.T, db *redis.Client, library string) {
	t.Helper()
	for chain := range chains {
		key, ctx := fmt.Sprint(library, ":", chain), patiently(t)
		before, err := db.LLen(ctx, key).Result()
		require.NoError(t, err)
		require.Eventually(t, func() bool { return db.LLen(ctx, key).Val() >= before+10 }, patience, 10*time.Millisecond, key)
		jobs, err := db.LRange(ctx, key, 0, -1).Result()
		require.NoError(t, err)
		for n, job := range jobs {
			require.Equal(t, strconv.Itoa(n), job, key)
		}
	}
}

// worker returns a function that runs a program until the end of a test.
func worker(program string, args ...string) func(*testing.T, string, string) {
	return func(t *testing.T, addr, gates string) {
		t.Helper()
		cmd, log := exec.Command(program, args...), filepath.Join(t.TempDir(), "worker.log")
		cmd.Env = append(os.Environ(), "REDIS_URL=redis://"+addr, "CHAINS="+strconv.Itoa(chains), "GATES="+gates)
		p, err := process.Spawn(cmd, log)
		require.NoError(t, err)
		t.Cleanup(func() {
			if p.Kill(); t.Failed() {
				text, _ := os.ReadFile(log)
				t.Logf("%s", text[max(0, len(text)-4000):])
			}
		})
	}
}

// passGate creates a file, and waits for its removal or the end of ctx.
func passGate(ctx context.Context, file string) error {
	err := os.WriteFile(file, nil, 0o600)
	for err == nil && process.Sleep(ctx, 10*time.Millisecond) {
		if _, gone := os.Stat(file); gone != nil {
			return nil
		}
	}
	return cmp.Or(err, ctx.Err())
}

func startAsynq(t *testing.T, addr, gates string) {
	t.Helper()
	db := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: patience})
	t.Cleanup(func() { _ = db.Close() })
	queue := asynq.NewClientFromRedisClient(db)
	enqueue := func(key string, n int) error {
		_, err := queue.Enqueue(asynq.NewTask(key, []byte(strconv.Itoa(n))))
		return err
	}
	server := asynq.NewServerFromRedisClient(db, asynq.Config{Concurrency: 4, TaskCheckInterval: 10 * time.Millisecond, LogLevel: asynq.WarnLevel})
	require.NoError(t, server.Start(asynq.HandlerFunc(func(ctx context.Context, task *asynq.Task) error {
		n, _ := strconv.Atoi(string(task.Payload()))
		if gates != "" && n > 0 && n%gateEvery == 0 {
			if err := passGate(t.Context(), filepath.Join(gates, fmt.Sprint(task.Type(), ":", n))); err != nil {
				return err
			}
		}
		if err := db.RPush(ctx, task.Type(), n).Err(); err != nil {
			return err
		}
		return enqueue(task.Type(), n+1)
	})))
	t.Cleanup(server.Shutdown)
	for chain := range chains {
		require.NoError(t, enqueue(fmt.Sprint("asynq:", chain), 0))
	}
}
