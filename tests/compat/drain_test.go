package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

const drainedJobs = 200

// A queue for the tests of shortages. Its jobs write nothing to the group: each appends its number to a file.
type drainedQueue struct {
	fill func(t *testing.T, addr string)
	work func(t *testing.T, addr, file string)
	// producer is a program that retries a further job, and writes its last error to a file. A queue may have none.
	producer []string
}

var drainedQueues = map[string]drainedQueue{
	"sidekiq": {filler("ruby", "ruby/drain.rb"), drainer("sidekiq", "-r", "./ruby/drain.rb"), []string{"ruby", "ruby/drain.rb"}},
	"celery":  {filler(python, "python/drain.py"), drainer(python, "python/drain.py"), []string{python, "python/drain.py"}},
	"bullmq":  {filler("node", "node/drain.mjs"), drainer("node", "node/drain.mjs"), []string{"node", "node/drain.mjs"}},
	"streams": {fillStream, drainStream, nil},
}

// startProducer waits until the producer of the queue has got an error. It retries until the end of the test.
func (q drainedQueue) startProducer(t *testing.T, addr string) {
	t.Helper()
	if q.producer == nil {
		return
	}
	file := filepath.Join(t.TempDir(), "refused")
	worker("env", append([]string{"REFUSED=" + file}, q.producer...)...)(t, addr, "")
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		text, _ := os.ReadFile(file)
		assert.Regexp(c, "min-free-bytes|maxmemory", string(text))
	}, patience, 10*time.Millisecond)
}

func filler(interpreter, script string) func(*testing.T, string) {
	return func(t *testing.T, addr string) {
		t.Helper()
		_, err := runScript(t.Context(), interpreter, script, addr, strconv.Itoa(drainedJobs))
		require.NoError(t, err)
	}
}

func drainer(program string, args ...string) func(*testing.T, string, string) {
	return func(t *testing.T, addr, file string) {
		t.Helper()
		worker("env", append([]string{"DONE=" + file, program}, args...)...)(t, addr, "")
	}
}

func fillStream(t *testing.T, addr string) {
	t.Helper()
	db, ctx := plainClient(t, addr), patiently(t)
	require.NoError(t, db.XGroupCreateMkStream(ctx, "jobs", "workers", "0").Err())
	for number := range drainedJobs {
		require.NoError(t, db.XAdd(ctx, &redis.XAddArgs{Stream: "jobs", Values: []any{"number", number}}).Err())
	}
}

func drainStream(t *testing.T, addr, file string) {
	t.Helper()
	db, ctx := plainClient(t, addr), patiently(t)
	var done []byte
	for range drainedJobs / 10 {
		read, err := db.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "workers", Consumer: "new", Streams: []string{"jobs", ">"}, Count: 10}).Result()
		require.NoError(t, err)
		for _, job := range read[0].Messages {
			done = fmt.Appendln(done, job.Values["number"])
			require.NoError(t, db.XAck(ctx, "jobs", "workers", job.ID).Err())
		}
	}
	require.NoError(t, os.WriteFile(file, done, 0o600))
}

// The workers start only after the shortage has begun, so the group has none of their scripts. Producers retry meanwhile.
func TestWorkersDrainAGroupThatRefusesWrites(t *testing.T) {
	for code, begin := range map[string]func(t *testing.T, g *process.Group){"OOM": fillMemory, "MISCONF": lowerDisks} {
		t.Run(code, func(t *testing.T) {
			g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}})
			for _, queue := range drainedQueues {
				queue.fill(t, g.Members[0].Addr)
			}
			begin(t, g)
			leader, err := g.Leader(patiently(t))
			require.NoError(t, err)
			addr := g.Members[(leader.Index+1)%len(g.Members)].Addr
			db := plainClient(t, addr)
			refuses := func() bool { return redis.HasErrorPrefix(db.Set(t.Context(), "probe", 1, 0).Err(), code) }
			require.Eventually(t, refuses, patience, 10*time.Millisecond)

			for library, queue := range drainedQueues {
				t.Run(library, func(t *testing.T) {
					file := filepath.Join(t.TempDir(), "done")
					done := func() []string {
						text, _ := os.ReadFile(file)
						return strings.Fields(string(text))
					}
					queue.startProducer(t, addr)
					queue.work(t, addr, file)
					require.Eventually(t, func() bool { return len(done()) >= drainedJobs }, patience, 10*time.Millisecond)
					require.ElementsMatch(t, keysOf("", drainedJobs), done())
					require.Eventually(t, func() bool { return db.Exists(t.Context(), "unacked", "bull:mails:active").Val() == 0 }, patience, 10*time.Millisecond)
				})
			}
			require.True(t, refuses())
		})
	}
}

// fillMemory sets maxmemory further below the data than any reserve above it reaches.
func fillMemory(t *testing.T, g *process.Group) {
	t.Helper()
	db := plainClient(t, g.Members[0].Addr)
	for page := range 10 {
		require.NoError(t, db.SetRange(patiently(t), fmt.Sprint("page:", page), 1_000_000, "end").Err())
	}
	require.NoError(t, g.Configure(patiently(t), "maxmemory", "1mb"))
}

func lowerDisks(t *testing.T, g *process.Group) {
	t.Helper()
	require.NoError(t, g.Stop(patiently(t)))
	for _, m := range g.Members {
		require.NoError(t, m.Start("--min-free-bytes", strconv.Itoa(1<<60)))
	}
	require.NoError(t, g.Ready(patiently(t)))
}
