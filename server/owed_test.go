//go:build !e2e

// These tests need sockets of a known capacity, and wait for many seconds of virtual time.

package server_test

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

// stalledWorkers is the number of clients whose unread replies exceed unsentLimit.
const stalledWorkers = 16

// takeJobs lets such clients send some lines twice, and read after a pause. It returns the jobs and the refused reads that they get.
func takeJobs(t *testing.T, g *group, lines string, pause time.Duration) (jobs, refused int64) {
	t.Helper()
	lines = strings.Repeat(strings.ReplaceAll(lines, ", ", "\r\n")+"\r\n", 2)
	workers := g.sendWithoutReading(stalledWorkers, lines)
	time.Sleep(pause)
	var taken, failed atomic.Int64
	var reading sync.WaitGroup
	for _, c := range workers {
		reading.Go(func() {
			for range strings.Count(lines, "\n") {
				v, err := c.Receive()
				switch {
				case !assert.NoError(t, err):
					return
				case v.Err() != nil:
					assert.ErrorContains(t, v.Err(), "slow clients hold the memory")
					failed.Add(1)
				case len(v.Str) < 100:
					taken.Add(int64(strings.Count(show(v), `"job"`)))
				}
			}
		})
	}
	reading.Wait()
	return taken.Load(), failed.Load()
}

// fillQueue stores the jobs for takeJobs. A GET of {q}doc is answered in place, and one of {q}long on a view.
func fillQueue(c *conn) {
	c.do("RPUSH {q}" + strings.Repeat(" job", 2*stalledWorkers))
	c.do("SETRANGE {q}doc 700000 x")
	c.do(fmt.Sprintf("SETRANGE {q}long %d x", bigBytes))
}

func TestNoPathLosesTheReplyOfAPop(t *testing.T) {
	t.Parallel()
	small := func(o *server.Options) { o.MaxMemoryBytes = windowMemory }
	paths := map[string]string{
		"before reads":          "LPOP {q}, GET {q}doc, CLIENT ID",
		"before a long read":    "LPOP {q}, GET {q}long, CLIENT ID",
		"before a script":       `LPOP {q}, EVAL_RO "return redis.call('GET',KEYS[1])" 1 {q}doc`,
		"blocking":              "BLPOP {q} 1, GET {q}doc",
		"with a handler":        "MULTI, LPOP {q}, PING, EXEC, GET {q}doc",
		"watched":               "WATCH {q}w, MULTI, LPOP {q}, EXEC, GET {q}doc",
		"in a script":           `EVAL "return redis.call('LPOP',KEYS[1])" 1 {q}, GET {q}doc, CLIENT ID`,
		"forwarded":             "LPOP {q}, GET {q}doc",
		"forwarded, blocking":   "BLPOP {q} 1, GET {q}long",
		"forwarded, long":       "MULTI, GET {q}doc, LPOP {q}, EXEC, INCR {q}n",
		"forwarded, in a MULTI": "MULTI, LPOP {q}, EXEC, GET {q}doc",
	}
	for i, name := range slices.Sorted(maps.Keys(paths)) {
		lines := paths[name]
		for disk, option := range map[string]func(*server.Options){"spool": withSpool, "no spool": withoutSpool} {
			if !size.Full() && (disk == "spool") != (i%2 == 0) { // the paths take turns at the disks
				continue
			}
			bubble.Run(t, name+"/"+disk, func(t *testing.T) {
				var g *group
				forwards := strings.HasPrefix(name, "forwarded")
				if forwards {
					c := startCluster(t, 2, forwarding, small, option)
					c.change("MOVE 0-16383 2")
					c.settle()
					g = c.groups[0]
				} else {
					g = startGroup(t, 1, small, option)
				}
				fillQueue(g.dial(0))
				jobs, refused := takeJobs(t, g, lines, 7*time.Second)
				require.EqualValues(t, 2*stalledWorkers, jobs)
				require.True(t, refused == 0 || forwards && disk == "no spool", "%d reads were refused", refused)
			})
		}
	}
}

func TestABurstOfPopsKeepsItsRepliesInTheMemoryThatItHasFreed(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const workers, jobBytes = 28, 4 << 20 // beyond twice the limit for replies, and its slack
		g := startGroup(t, 1, withoutSpool, func(o *server.Options) { o.MaxMemoryBytes = 256 << 20 })
		c := g.dial(0)
		for i := range workers {
			require.Equal(t, fmt.Sprint(i+1), c.args("RPUSH", "staged", strings.Repeat("v", jobBytes)))
		}
		blocked := g.sendWithoutReading(workers, "BLPOP jobs 0\r\n")
		time.Sleep(time.Second)
		require.Equal(t, "OK", c.do("RENAME staged jobs"))
		time.Sleep(time.Minute)
		require.Equal(t, "OK", c.do("SET other clients"))

		var reading sync.WaitGroup
		for _, worker := range blocked {
			reading.Go(func() {
				v, err := worker.Receive()
				if assert.NoError(t, err) && assert.NoError(t, v.Err()) {
					assert.Equal(t, jobBytes, len(v.Elems[1].Str))
				}
			})
		}
		reading.Wait()
		require.Equal(t, "0", c.do("LLEN jobs"))
	})
}

func TestABacklogOfMessagesCostsNoPop(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]string{"the memory": "0 0 0", "its own limit": "1mb 0 0"} {
		bubble.Run(t, name, func(t *testing.T) {
			g, c := startSmall(t)
			require.Equal(t, "OK", c.args("CONFIG", "SET", "client-output-buffer-limit", "pubsub "+limit))
			c.args("RPUSH", "jobs", strings.Repeat("v", 2<<20), "second")
			replies := sendAllFirst(t, g, "HELLO 3\r\nSUBSCRIBE ch\r\nLPOP jobs\r\n")
			time.Sleep(time.Second)
			for range 200 {
				c.args("PUBLISH", "ch", strings.Repeat("m", elementBytes))
			}
			time.Sleep(10 * time.Second)

			nextReply(t, replies)
			nextReply(t, replies)
			require.Len(t, nextReply(t, replies).Str, 2<<20)
			_, err := replies.ReadReply()
			require.ErrorIs(t, err, io.EOF, "the client learns that it has missed messages")
		})
	}
}

func TestWorkersThatNeverReadLeaveMemoryToOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, c := startSmall(t)
		fillQueue(c)
		var reading sync.WaitGroup
		reading.Go(func() {
			time.Sleep(2 * time.Second)
			begun := time.Now()
			v, err := c.Do("GET", "{q}doc")
			assert.NoError(t, err)
			assert.Len(t, v.Str, 700_001)
			assert.Less(t, time.Since(begun), time.Second)
		})
		jobs, refused := takeJobs(t, g, "BLPOP {q} 1, GET {q}doc", 15*time.Second)
		reading.Wait()
		require.EqualValues(t, 2*stalledWorkers, jobs)
		require.Positive(t, refused, "no read waits for ever")
	})
}
