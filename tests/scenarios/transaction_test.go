//go:build e2e

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// counting is a set of goroutines that increment counters. Each reads a counter
// and sets it in a transaction that watches it. Of two goroutines that read the
// same value, only one can set the next.
type counting struct {
	mu      sync.Mutex
	acked   map[string]map[int]int // by counter and value: the goroutine that set it
	unknown map[string]int         // increments with unknown outcome
	failed  int                    // transactions that failed because the counter had changed
	moved   int                    // executed transactions whose watch began before a kill
	wrong   string
}

func (c *counting) note(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *counting) sum() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, values := range c.acked {
		n += len(values)
	}
	return n
}

// awaitMore waits for n more increments. The time limit applies to each one.
func (c *counting) awaitMore(t *testing.T, n int) {
	t.Helper()
	for want, seen := c.sum()+n, c.sum(); seen < want; seen = c.sum() {
		require.Eventually(t, func() bool { return c.sum() > seen }, patience, 10*time.Millisecond)
	}
}

// outlived returns the number of executed transactions whose watch began before
// a kill.
func (c *counting) outlived() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.moved
}

// attempt is WATCH, GET, MULTI, SET, EXEC. It returns false if the connection
// is no longer usable.
func (c *counting) attempt(conn *process.Conn, who int, key string, pause func(), kills func() int) (ok bool) {
	began := kills()
	if _, err := conn.Do("WATCH", key); err != nil {
		return refusal(err)
	}
	v, err := conn.Do("GET", key)
	if err != nil {
		return refusal(err)
	}
	n, _ := strconv.Atoi(string(v.Str))
	pause() // lets other transactions and kills happen in between
	if _, err = conn.Do("MULTI"); err != nil {
		return false
	}
	if _, err = conn.Do("SET", key, strconv.Itoa(n+1)); err != nil {
		_, err := conn.Do("DISCARD")
		return err == nil
	}
	v, err = conn.Do("EXEC")
	c.note(func() {
		switch {
		case err == nil && v.Kind == resp.KindNull:
			c.failed++
		case err == nil:
			if c.acked[key] == nil {
				c.acked[key] = make(map[int]int)
			}
			if other, twice := c.acked[key][n+1]; twice {
				c.wrong = fmt.Sprintf("%s: %d and %d have both set it to %d", key, other, who, n+1)
			}
			c.acked[key][n+1] = who
			if kills() > began {
				c.moved++
			}
		case !executedNothing(err):
			c.unknown[key]++
		}
	})
	return err == nil || refusal(err)
}

// The transactions depend on values that they have read. Some connections
// outlive the leader and some do not.
func TestCountersAreExactWhileLeadersAreKilled(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	ctx, cancel := context.WithCancel(t.Context())
	c := &counting{acked: make(map[string]map[int]int), unknown: make(map[string]int)}
	var killed sync.Mutex
	count := 0
	resumed := make(chan struct{}) // closed when the group has recovered from the next kill
	killsSoFar := func() int { killed.Lock(); defer killed.Unlock(); return count }
	overAKill := func() {
		killed.Lock()
		next := resumed
		killed.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
		}
	}
	var working sync.WaitGroup
	t.Cleanup(func() { cancel(); working.Wait() })
	const counters = 3
	for who := range 9 {
		working.Go(func() {
			key := fmt.Sprintf("counter%d", who/counters)
			pause := []func(){func() {}, func() { time.Sleep(2 * time.Millisecond) }, overAKill}[who/counters]
			for at := who; ctx.Err() == nil; at++ {
				conn, err := process.Dial(g.Public[at%len(g.Public)])
				if err != nil {
					time.Sleep(10 * time.Millisecond)
					continue
				}
				for ctx.Err() == nil && c.attempt(conn, who, key, pause, killsSoFar) {
				}
				conn.Close()
			}
		})
	}
	for n := 0; n < *kills || c.outlived() == 0; n++ {
		require.Less(t, n, *kills+10, "no watch outlives a kill")
		c.awaitMore(t, 150)
		leader := leaderOf(t, g)
		leader.Kill()
		killed.Lock()
		count++
		killed.Unlock()
		c.awaitMore(t, 50)
		killed.Lock()
		close(resumed)
		resumed = make(chan struct{})
		killed.Unlock()
		restart(t, leader)
	}
	cancel()
	working.Wait()
	require.Empty(t, c.wrong)
	k := newClerk(t, g.Public)
	for i := range counters {
		key := fmt.Sprintf("counter%d", i)
		value, err := k.get(key)
		require.NoError(t, err)
		n, err := strconv.Atoi(value)
		require.NoError(t, err)
		sure, unsure := len(c.acked[key]), c.unknown[key]
		require.GreaterOrEqual(t, n, sure, key)
		require.LessOrEqual(t, n, sure+unsure, key)
		t.Logf("%s is %d: %d increments acknowledged, %d unknown", key, n, sure, unsure)
	}
	require.Positive(t, c.failed)
	t.Logf("%d transactions failed, %d outlived a kill", c.failed, c.moved)
}

// refusal reports whether an error is a reply of a member. The connection stays
// usable after it.
func refusal(err error) bool {
	var reply resp.ErrorReply
	return errors.As(err, &reply)
}

// executedNothing reports whether an error proves that the command was not
// executed.
func executedNothing(err error) bool {
	var reply resp.ErrorReply
	return errors.As(err, &reply) && reply.Code() != "UNKNOWNRESULT"
}
