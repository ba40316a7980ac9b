//go:build !e2e

package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

// forgetHolders waits until the groups of a settled cluster have forgotten who held the shards in the past moves.
// That takes one round of questions for the leaders, and one for the holders.
func forgetHolders() { time.Sleep(size.Pick(8*time.Second, time.Minute)) }

func TestAForwardedPipelineWaitsOnceForAStalledMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(o *server.Options) { o.Forward = true })
		c.change("MOVE 0-8191 1")
		c.change("MOVE 8192-16383 3")
		c.settle()
		forgetHolders()
		moving, own := tagIn(100, 199), tagIn(9000, 9999)
		c.groups[0].stop(0)
		c.change("MOVE 100-199 2")
		c.groups[1].awaitInfo(0, "shards_awaited:100")
		c.groups[2].awaitInfo(0, fmt.Sprint("config:", number(t, c.groups[1].dial(0).text("INFO diskv"), "config")))

		for _, commands := range [][]string{
			{"INCR " + moving, "INCR " + own, "INCR " + moving, "INCR " + own},
			{"INCR " + moving, "INCR " + moving, "INCR " + own},
		} {
			began, client := time.Now(), c.groups[2].dial(0)
			for _, reply := range client.pipeline(commands...) {
				require.Contains(t, reply, "-TRYAGAIN")
			}
			require.InDelta(t, 7.5, time.Since(began).Seconds(), 1)
			require.Equal(t, "0", client.do("EXISTS "+own))
		}
	})
}

func TestABlockingCommandWaitsForAStalledMoveWithinItsTimeout(t *testing.T) {
	t.Parallel()
	for name, way := range map[string]struct {
		forward bool
		group   int
	}{"at the receiver": {false, 1}, "at a receiver that forwards": {true, 1}, "at a bystander": {true, 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, func(o *server.Options) { o.Forward = way.forward })
				c.change("MOVE 0-16383 3")
				c.change("MOVE 100-199 1")
				c.settle()
				forgetHolders()
				queue, asked := tagIn(100, 199), c.groups[way.group]
				require.Equal(t, "1", c.groups[0].dial(0).do("RPUSH "+queue+" job"))
				c.groups[0].stop(0)
				c.change("MOVE 100-199 2")
				c.groups[1].awaitInfo(0, "shards_awaited:100")
				asked.awaitInfo(0, fmt.Sprint("config:", c.newest()))

				for timeout, seconds := range map[int]float64{1: 7.5, 20: 15.5} {
					began := time.Now()
					require.Regexp(t, "^-TRYAGAIN", asked.dial(0).do(fmt.Sprint("BLPOP ", queue, " ", timeout)))
					require.InDelta(t, seconds, time.Since(began).Seconds(), 1.5)
				}
				worker, reply := asked.dial(0), make(chan string, 1)
				go func() { reply <- worker.do("BLPOP " + queue + " 0") }()
				time.Sleep(20 * time.Second)
				c.groups[0].start(0)
				require.Contains(t, <-reply, "job")
			})
		})
	}
}

func TestAWorkerThatLeavesDuringAMoveTakesNoJob(t *testing.T) {
	t.Parallel()
	for name, way := range map[string]struct {
		forward bool
		group   int
	}{"at the receiver": {false, 1}, "at a receiver that forwards": {true, 1}, "at a bystander": {true, 2}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, func(o *server.Options) { o.Forward = way.forward })
				c.change("MOVE 0-16383 3")
				c.change("MOVE 100-199 1")
				c.settle()
				forgetHolders()
				queue, asked := tagIn(100, 199), c.groups[way.group]
				const jobs = `["1" "2" "3" "4"]`
				require.Equal(t, "4", c.groups[0].dial(0).do("RPUSH "+queue+" 1 2 3 4"))
				c.groups[0].dial(0).pipeline("XGROUP CREATE "+queue+"s g 0 MKSTREAM", "XADD "+queue+"s 1-1 f v")
				c.groups[0].stop(0)
				c.change("MOVE 100-199 2")
				c.groups[1].awaitInfo(0, "shards_awaited:100")
				asked.awaitInfo(0, fmt.Sprint("config:", c.newest()))

				var workers []*conn
				for _, lines := range [][]string{
					{"BLPOP K 0"}, {"BLPOP K 0"}, {"SET Kdone 1", "BLPOP K 0"}, {"GET Kdone", "BRPOP K 0"}, {"BLMOVE K Kactive LEFT LEFT 0"},
					{"XREADGROUP group g c block 0 noack streams Ks >"},
				} {
					worker := asked.dial(0)
					workers = append(workers, worker)
					for _, line := range lines {
						require.NoError(t, worker.Send(strings.Fields(strings.ReplaceAll(line, " K", " "+queue))...))
					}
				}
				time.Sleep(500 * time.Millisecond)
				for _, worker := range workers {
					worker.Close()
				}
				time.Sleep(50 * time.Millisecond)
				c.groups[0].start(0)
				c.settle()
				time.Sleep(20 * time.Second)
				owner := c.groups[1].dial(0)
				require.Equal(t, jobs, owner.do("LRANGE "+queue+" 0 -1"))
				require.Contains(t, owner.do("XREADGROUP GROUP g c STREAMS "+queue+"s >"), "1-1")
			})
		})
	}
}

func TestAPipelineWaitsOnceForSeveralMovingShards(t *testing.T) {
	t.Parallel()
	for name, asked := range map[string]int{"at the receiver": 2, "forwarded": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 4, func(o *server.Options) { o.Forward = true })
				c.change("MOVE 0-8191 1")
				c.change("MOVE 8192-16383 2")
				c.settle()
				forgetHolders()
				early, late := tagIn(8100, 8191), tagIn(8192, 8299)
				c.groups[0].stop(0)
				c.groups[1].stop(0)
				c.change("MOVE 8100-8299 3")
				c.groups[2].awaitInfo(0, "shards_awaited:200")
				c.groups[3].awaitInfo(0, fmt.Sprint("config:", number(t, c.groups[2].dial(0).text("INFO diskv"), "config")))

				began, client := time.Now(), c.groups[asked].dial(0)
				replies := make(chan []string)
				go func() { replies <- client.pipeline("INCR "+early, "INCR "+late) }()
				time.Sleep(4 * time.Second)
				c.groups[0].start(0)
				both := <-replies
				require.Equal(t, "1", both[0])
				require.Contains(t, both[1], behindWrite+"TRYAGAIN")
				require.InDelta(t, 8, time.Since(began).Seconds(), 1.1)

				time.Sleep(100 * time.Millisecond)
				began = time.Now()
				require.Contains(t, client.do("INCR "+late), "-TRYAGAIN")
				require.InDelta(t, 8, time.Since(began).Seconds(), 1.1, "the next pipeline waits anew")
			})
		})
	}
}
