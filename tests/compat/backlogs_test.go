package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A library handles its whole backlog with one script, which its user cannot split.
var (
	backlog        = flag.Int("compat.backlog", 100_000, "the number of jobs or cached items in the tests of backlogs")
	jobsToRun      = flag.Int("compat.jobs", 2000, "the number of jobs of the backlog that Laravel's workers run")
	backlogAtRedis = flag.Bool("compat.backlog-at-redis", false, "run the tests of backlogs on a redis-server")
)

// backlogServer starts a group, and returns the address of a follower.
func backlogServer(t *testing.T) string {
	t.Helper()
	if *backlogAtRedis {
		return startRedis(t)
	}
	_, follower := startGroup(t)
	return follower.Addr
}

// hotAndColdBacklog runs a test with the address of a server, and the size of a backlog. With cold values that is short, because
// a queue above 1 MiB stays in memory, and each job copies a shorter one.
func hotAndColdBacklog(t *testing.T, test func(t *testing.T, addr string, backlog int)) {
	t.Helper()
	const coldBacklog = 300
	hotAndCold(t, func(t *testing.T, s storage) {
		t.Helper()
		if !s.cold {
			test(t, backlogServer(t), *backlog)
			return
		}
		g := s.startGroup(t, steady)
		leader, err := g.Leader(patiently(t))
		require.NoError(t, err)
		test(t, g.Members[(leader.Index+1)%len(g.Members)].Addr, coldBacklog)
		s.prove(t, g.Members...)
	})
}

// runScript runs a program whose first arguments are a host and a port, and returns its output.
func runScript(ctx context.Context, interpreter, script, addr string, args ...string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", err
	}
	var complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, interpreter, append([]string{script, host, port}, args...)...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", script, err, &complaints)
	}
	return string(out), nil
}

// All jobs must move to the queue. Workers run only the first ones by default, because PHP needs
// a minute for the whole backlog.
func TestLaravelMovesABacklogOfDueJobs(t *testing.T) { hotAndColdBacklog(t, laravelMovesABacklog) }

func laravelMovesABacklog(t *testing.T, addr string, backlog int) {
	t.Helper()
	const workers = 8
	jobs := min(*jobsToRun, backlog)
	_, err := runScript(t.Context(), "php", "php/laravel.php", addr, "delay", strconv.Itoa(backlog))
	require.NoError(t, err)

	outputs := make([]string, workers)
	var working sync.WaitGroup
	for i := range outputs {
		working.Go(func() {
			var err error
			outputs[i], err = runScript(t.Context(), "php", "php/laravel.php", addr, "work", strconv.Itoa((jobs+i)/workers))
			assert.NoError(t, err)
		})
	}
	working.Wait()

	ran := strings.Fields(strings.Join(outputs, ""))
	require.Len(t, ran, jobs)
	times := make(map[string]int)
	for _, number := range append(ran, queuedJobs(t, addr)...) {
		times[number]++
	}
	for number := range backlog {
		require.Equal(t, 1, times[strconv.Itoa(number)], "job %d has run or waits in the queue, once", number)
	}
	left, err := plainClient(t, addr).Exists(patiently(t), "queues:default:delayed", "queues:default:reserved").Result()
	require.NoError(t, err)
	require.Zero(t, left)
}

// queuedJobs returns the numbers of the jobs that are ready in Laravel's queue.
func queuedJobs(t *testing.T, addr string) (numbers []string) {
	t.Helper()
	payloads, err := plainClient(t, addr).LRange(patiently(t), "queues:default", 0, -1).Result()
	require.NoError(t, err)
	for _, payload := range payloads {
		var job struct{ Data struct{ Number json.Number } }
		require.NoError(t, json.Unmarshal([]byte(payload), &job))
		numbers = append(numbers, job.Data.Number.String())
	}
	return numbers
}

func TestSymfonyInvalidatesALargeCache(t *testing.T) {
	addr := backlogServer(t)
	out, err := runScript(t.Context(), "php", "php/symfony.php", addr, strconv.Itoa(*backlog))
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("filled: %d products, 10 articles\n", *backlog)+
		"invalidated: 0 products, 10 articles\n"+
		"cleared: 0 products, 0 articles\n", out)
	keys, err := plainClient(t, addr).DBSize(patiently(t)).Result()
	require.NoError(t, err)
	require.Zero(t, keys)
}

func TestBullMQRemovesALongHistory(t *testing.T) { hotAndColdBacklog(t, bullMQRemovesAHistory) }

func bullMQRemovesAHistory(t *testing.T, addr string, backlog int) {
	t.Helper()
	out, err := runScript(t.Context(), "node", "node/history.mjs", addr, strconv.Itoa(backlog))
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("before: %d completed, 0 failed, %[1]d stored\n", backlog)+
		"after: 10 completed, 0 failed, 10 stored\n", out)
}

func plainClient(t *testing.T, addr string) *redis.Client {
	t.Helper()
	db := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: patience})
	t.Cleanup(func() { _ = db.Close() })
	return db
}
