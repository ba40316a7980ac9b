//go:build !e2e

package server_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// throng subscribes to a number of channels that get no message.
func (g *group) throng(i, channels int) {
	g.t.Helper()
	const step = 1000
	c := g.dial(i)
	for first := 0; first < channels; first += step {
		words := []string{"SUBSCRIBE"}
		for n := range step {
			words = append(words, fmt.Sprint("idle", first+n))
		}
		c.args(words...)
		for range step - 1 {
			c.next()
		}
	}
}

// publishesAtRandom returns a number that counts its calls, and the receivers of two channels that no earlier run has used.
const publishesAtRandom = `local id = redis.call('TIME')[2] .. math.random(1e9)
	return {redis.call('INCR', KEYS[1]), redis.call('PUBLISH', 'heard:' .. id, 'm'), redis.call('PUBLISH', 'unheard:' .. id, 'm')}`

func TestWorkersCountTheChannelsThatTheyPop(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const workers, calls = 9, 10
		g := steadyGroup(t, 3, forwarding)
		g.throng(0, 20_000)
		leader := g.dialLeader()
		for job := range workers * calls {
			leader.do(fmt.Sprint("RPUSH jobs ", job))
			for i := range job % 3 {
				g.subscriber(i, fmt.Sprint("SUBSCRIBE reply:", job))
			}
		}
		before := number(t, leader.text("INFO persistence"), "wal_bytes")
		var running sync.WaitGroup
		for i := range workers {
			c := g.dial(i % 3)
			running.Go(func() {
				for range calls {
					const excess = "local job = redis.call('LPOP', 'jobs') return redis.call('PUBLISH', 'reply:' .. job, 'done') - job % 3"
					assert.Equal(t, "0", c.args("EVAL", excess, "0"))
				}
			})
		}
		running.Wait()
		require.Equal(t, "0", leader.do("LLEN jobs"))
		require.Less(t, (number(t, leader.text("INFO persistence"), "wal_bytes")-before)/(workers*calls), int64(5000))
	})
}

func TestAScriptWithARandomChannelNeverGetsAWrongCount(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		g.subscriber(0, "PSUBSCRIBE heard:*")
		g.subscriber(0, "PSUBSCRIBE h*")
		g.throng(0, 20_000)
		c := g.dial(0)
		require.Equal(t, "[1 2 0]", c.args("EVAL", publishesAtRandom, "1", "n"))

		subscriber := g.dial(0)
		for n := range 2100 { // the counts of all topics now exceed 2 MiB
			subscriber.do(fmt.Sprint("PSUBSCRIBE ", n, strings.Repeat("x", 1000)))
		}
		sha := strings.Trim(c.args("SCRIPT", "LOAD", publishesAtRandom), `"`)
		replies := c.pipeline("INCR n", "EVALSHA "+sha+" 1 n", "GET n", "INCR n")
		require.Regexp(t, "^-ERR not executed: .* pass the channel as an argument", replies[1])
		require.Equal(t, []string{"2", replies[1], `"2"`, "3"}, replies)
	})
}

func TestAScriptWithARandomChannelCountsAllGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := clusterOf(t, steadyGroup, 2, 1, []func(*server.Options){forwarding})
		const rooms = 2000
		words := []string{"SUBSCRIBE"}
		for n := range rooms {
			words = append(words, fmt.Sprint("room", n+1))
		}
		for _, g := range c.groups {
			g.subscriber(0, "PSUBSCRIBE heard:*")
			subscriber := g.dial(0)
			subscriber.args(words...)
			for range rooms - 1 {
				subscriber.next()
			}
		}
		conn := c.groups[0].dial(0)
		conn.awaitExactly("2", "PUBLISH heard:1 m")
		for _, key := range []string{"a", "b"} { // one in each group
			require.Equal(t, "[1 2 0]", conn.args("EVAL", publishesAtRandom, "1", key))
			require.Equal(t, "2", conn.args("EVAL", "return redis.call('PUBLISH', 'room' .. math.random(ARGV[1]), 'm')", "1", key, fmt.Sprint(rooms)))
		}
	})
}

func TestARepeatedScriptKeepsItsChance(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const calls = 400
		const publish = "return redis.call('PUBLISH', 'job:' .. redis.call('INCR', 'id'), 'm')"
		g := steadyGroup(t, 3, forwarding)
		g.throng(0, 1000)
		c := g.dial(g.follower())
		c.do("SADD coin heads tails")
		for _, toss := range []string{"math.random() < 0.5", "redis.call('SRANDMEMBER', 'coin') == 'heads'"} {
			c.do("DEL id")
			for range calls {
				c.args("EVAL", "if "+toss+" then "+publish+" end", "0")
			}
			written, err := strconv.Atoi(c.text("GET id"))
			require.NoError(t, err)
			require.InDelta(t, calls/2, written, 50, "five standard deviations: %s", toss)
		}
	})
}
