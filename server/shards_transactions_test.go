//go:build !e2e

package server_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

// stalledMove returns two groups, between which a move stands still because the first one is down. Group 2 awaits the
// shard of moving, and serves that of own.
func stalledMove(t *testing.T, forward bool) (c *cluster, moving, own string) {
	t.Helper()
	c = startCluster(t, 2, func(o *server.Options) { o.Forward = forward })
	c.change("MOVE 0-8191 1")
	c.change("MOVE 8192-16383 2")
	c.settle()
	c.groups[0].stop(0)
	c.change("MOVE 100-199 2")
	c.groups[1].awaitInfo(0, "shards_awaited:100")
	return c, tagIn(100, 199), tagIn(9000, 9999)
}

func TestTransactionsWaitOnceForAStalledMove(t *testing.T) {
	t.Parallel()
	for _, forward := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint("forward=", forward), func(t *testing.T) {
			c, moving, own := stalledMove(t, forward)
			transaction := []string{"MULTI", "INCR " + moving, "INCR " + moving, "EXEC"}

			began := time.Now()
			replies := c.groups[1].dial(0).pipeline(append(slices.Repeat(transaction, 3), "INCR "+own)...)
			require.InDelta(t, 8, time.Since(began).Seconds(), 0.5)
			for _, exec := range []int{3, 7, 11} {
				require.Regexp(t, "^-(TRYAGAIN|EXECABORT)", replies[exec])
			}
			require.Regexp(t, "^-TRYAGAIN", replies[12])
		})
	}
}

func TestAShortMoveFailsNoCommandBehindATransactionOrSubscription(t *testing.T) {
	t.Parallel()
	for _, forward := range []bool{false, true} {
		bubble.Run(t, fmt.Sprint("forward=", forward), func(t *testing.T) {
			c, moving, own := stalledMove(t, forward)
			subscriber, confirmed := c.groups[1].dial(0), make(chan string, 1)
			go func() { confirmed <- subscriber.do("SSUBSCRIBE " + moving) }()
			back := time.AfterFunc(3*time.Second, func() { c.groups[0].start(0) })
			defer back.Stop()

			replies := c.groups[1].dial(0).pipeline("MULTI", "INCR "+moving, "EXEC", "INCR "+own)
			require.Equal(t, []string{"OK", "QUEUED", "[1]", "1"}, replies)
			require.Contains(t, <-confirmed, "ssubscribe")
		})
	}
}

func TestCommandsOnAllKeysWaitOnceForAStalledMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, moving, _ := stalledMove(t, true)
		client := c.groups[1].dial(0)

		began := time.Now()
		for _, reply := range client.pipeline("GET "+moving, "DBSIZE", "KEYS *") {
			require.Regexp(t, "^-TRYAGAIN", reply)
		}
		require.InDelta(t, 8, time.Since(began).Seconds(), 0.5)
	})
}

func TestTheKeysOfAGroupLackNoFrozenShard(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _, own := stalledMove(t, false)
		client := c.groups[1].dial(0)
		require.Equal(t, "OK", client.do("SET "+own+" v"))

		began := time.Now()
		for _, reply := range client.pipeline("SCAN 0", "DBSIZE", "KEYS *") {
			require.Regexp(t, "^-TRYAGAIN no group serves the keys of shard 100,", reply)
		}
		require.InDelta(t, 8, time.Since(began).Seconds(), 0.5)
		time.Sleep(time.Second)
		require.Regexp(t, "^-ERR shards of this group are moving", client.do("FLUSHALL"))
		require.Regexp(t, "^-ERR shards of this group are moving", client.pipeline("MULTI", "FLUSHDB", "EXEC")[2])

		back := time.AfterFunc(3*time.Second, func() { c.groups[0].start(0) })
		defer back.Stop()
		require.Equal(t, "1", c.groups[1].dial(0).do("DBSIZE"))
		c.settle()
		require.Equal(t, "OK", client.do("FLUSHALL"))
	})
}
