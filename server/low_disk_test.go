package server_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/size"
)

// lowGroup is a group in which the test sets the free space of all disks but that of member 0.
type lowGroup struct {
	*group
	free *atomic.Int64
}

const leastFree = 1 << 30

// lowFree returns the free bytes of a disk that is low, but not nearly full. With the small size the disk has no room
// for the cushion of its reserve, which has 64 MiB of random bytes and no effect on a pretended measurement.
func lowFree() int64 { return size.Pick[int64](160<<20, leastFree-1) }

// loadLongScript needs space. A worker may load a short one.
var loadLongScript = "SCRIPT LOAD return(1)--" + strings.Repeat("-", 1024)

func startLowGroup(t *testing.T) lowGroup {
	t.Helper()
	free := new(atomic.Int64)
	free.Store(1 << 40)
	return lowGroup{steadyGroup(t, 3, forwarding, func(o *server.Options) {
		o.MinFreeBytes = leastFree
		o.FS = freeSpace{vfs.OS, func() (int64, error) {
			if o.Index == 0 {
				return 1 << 40, nil
			}
			return free.Load(), nil
		}}
	}), free}
}

// setFree sets the free space, and waits until each member answers a line in the way that goes with it.
func (g lowGroup) setFree(t *testing.T, bytes int64, line, prefix string) {
	t.Helper()
	g.free.Store(bytes)
	for i := range g.nodes {
		c := g.dial(i)
		require.Eventually(t, func() bool {
			knows := strings.Contains(c.text("INFO"), "disk_low:1") == (bytes < leastFree)
			return knows && strings.HasPrefix(c.do(line), prefix)
		}, patience, 50*time.Millisecond)
	}
}

func TestRefusedCallsTakeNoSlotsOfALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startLowGroup(t)
		leader := g.dialLeader()
		schedule := "EVALSHA " + leader.text("SCRIPT LOAD return(redis.call('ZADD','due',redis.call('TIME')[1],ARGV[1]))") + " 0 job"
		g.setFree(t, lowFree(), "SET k v", "-MISCONF ")
		for i := range g.nodes {
			c := g.dial(i)
			before := number(t, leader.text("INFO diskv"), "slot_commit")
			for range 30 {
				replies := c.pipeline("SET k v", schedule, loadLongScript, "MULTI", "GET k", schedule, "EXEC")
				for _, refused := range []int{0, 1, 2, 6} {
					require.Regexp(t, "^-MISCONF ", replies[refused])
				}
			}
			require.Less(t, number(t, leader.text("INFO diskv"), "slot_commit")-before, int64(20), "member %d", i)
		}
	})
}

func TestWritesThatChangeNothingTakeNoSlotsOfALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startLowGroup(t)
		leader := g.dialLeader()
		leader.pipeline("RPUSH jobs a b c d e f", "HSET h f v", "SADD s m", "XGROUP CREATE events g $ MKSTREAM")
		call, forwarded := callAny(leader), int64(0)
		g.setFree(t, lowFree(), "SET k v", "-MISCONF ")
		for i := range g.nodes {
			c := g.dial(i)
			before := number(t, leader.text("INFO diskv"), "slot_commit")
			for range 30 {
				replies := c.pipeline("LREM jobs 0 x", "RPUSH jobs x", "HDEL h x", "SREM s x", "RPOPLPUSH empty jobs", call+"LREM jobs 0 x",
					"MULTI", "XACK events g 1-1", call+"SREM s x", "SCARD s", "EXEC", "XGROUP CREATE events g $", "XGROUP CREATE events new $",
					"WATCH h", "MULTI", "HDEL h x", "EXEC", "SCRIPT LOAD "+anyCall)
				require.Regexp(t, `^0\|-MISCONF [^|]*\|0\|0\|nil\|0\|OK(\|QUEUED){3}\|\[0 0 1\]\|-BUSYGROUP [^|]*\|-MISCONF [^|]*\|OK\|OK\|QUEUED\|\[0\]\|"\w{40}"$`,
					strings.Join(replies, "|"))
			}
			require.Less(t, number(t, leader.text("INFO diskv"), "slot_commit")-before, int64(20), "member %d", i)
			forwarded += number(t, c.text("INFO stats"), "total_commands_forwarded")
		}
		require.Positive(t, forwarded, "a follower with a low disk forwards its writes in a session")
		for i := range g.nodes {
			c, job := g.dial(i), string(rune('a'+i))
			require.Equal(t, []string{"0", `"` + job + `"`, "1", "0", "0"},
				c.pipeline("LREM active 0 "+job, "LMOVE jobs active LEFT LEFT", "LREM active 0 "+job, "LREM active 0 "+job, "LLEN active"))
		}
	})
}

func TestPollsOfPendingEntriesDoNotFillALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startLowGroup(t)
		c := g.dialLeader()
		c.pipeline("RPUSH jobs a", "XGROUP CREATE events g $ MKSTREAM", "XADD events 1-1 f v", "XREADGROUP GROUP g busy STREAMS events >")
		g.setFree(t, lowFree(), "SET k v", "-MISCONF ")
		before := number(t, c.text("INFO diskv"), "slot_commit")
		for range 100 {
			replies := c.pipeline("XREADGROUP GROUP g idle STREAMS events 0", "XCLAIM events g idle 3600000 1-1")
			require.Regexp(t, `^\[\["events" \[\]\]\]\|\[\]$`, strings.Join(replies, "|"))
		}
		require.Less(t, number(t, c.text("INFO diskv"), "slot_commit")-before, int64(50))
		require.Equal(t, `["1-1"]`, c.do("XCLAIM events g idle 0 1-1 JUSTID"))
		require.Contains(t, c.do("XPENDING events g"), `"idle"`)
		require.Equal(t, `[0 "a"]`, c.pipeline("MULTI", "PUBLISH news x", "LPOP jobs", "EXEC")[3])
	})
}

func TestWorkersThatBorrowATokenDrainWhileTheLogTakesALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const jobs = 100
		g := startLowGroup(t)
		c := g.dialLeader()
		free := "free" + strings.Repeat("x", 20_000)
		c.pipeline("RPUSH jobs"+strings.Repeat(" job", jobs), "RPUSH "+free+" token")
		g.setFree(t, lowFree(), "SET k v", "-MISCONF ")
		for done := range jobs {
			require.Equal(t, []string{`"token"`, `"job"`, `"token"`}, c.pipeline("RPOPLPUSH "+free+" busy", "LPOP jobs", "RPOPLPUSH busy "+free), done)
			g.free.Store(16<<20 + 6<<20 - int64(done)*45_000) // the first part is for deletions
			time.Sleep(200 * time.Millisecond)
		}
	})
}

func TestIdleOperationsOfASessionHaveAShareOfALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startLowGroup(t)
		c := g.dialLeader()
		require.Equal(t, "2", c.do("RPUSH jobs a b"))
		g.setFree(t, lowFree(), "SET k v", "-MISCONF ")
		session, seq := c.text("DISKV.SESSION"), 0
		remove := func(job string) string {
			seq++
			return c.do(fmt.Sprint("DISKV.ONCE jobs ", session, " ", seq, " LREM jobs 0 ", job))
		}
		absent, calls := strings.Repeat("x", 50_000), 0
		for calls < 200 && remove(absent) == "0" {
			calls++
		}
		require.InDelta(t, 84, calls, 5)
		require.Contains(t, remove(absent), "used up their share")
		require.Equal(t, "1", remove("a"))
		require.Equal(t, "0", c.do("LREM jobs 0 "+absent))
	})
}

func TestAStubbornProducerTakesNoSlotsOfALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startLowGroup(t)
		c, leader := g.dial(0), g.dialLeader()
		require.Equal(t, "3", c.do("RPUSH jobs a b c"))
		produce := "EVAL redis.call('EXPIRE',KEYS[1],999);return(redis.call('RPUSH',KEYS[1],ARGV[1])) 1 jobs " + strings.Repeat("x", 50_000)
		g.setFree(t, lowFree(), "SET k v", "-MISCONF ")
		for i := range g.nodes {
			producer, before := g.dial(i), number(t, leader.text("INFO diskv"), "slot_commit")
			for range 30 {
				require.Regexp(t, "^-MISCONF ", producer.do(produce))
			}
			require.Less(t, number(t, leader.text("INFO diskv"), "slot_commit")-before, int64(10), "member %d", i)
			require.Equal(t, fmt.Sprintf(`"%c"`, 'a'+i), g.dial(i).do("EVAL "+anyCall+" 0 LPOP jobs"))
		}
		g.setFree(t, 1<<40, "SET k v", "OK")
		require.Equal(t, "1", c.do(produce))
	})
}

func TestWorkersMoveJobsInEachShortage(t *testing.T) {
	t.Parallel()
	for _, code := range []string{"MISCONF", "OOM"} {
		t.Run(code, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startLowGroup(t)
				require.Equal(t, "15", g.dial(0).do("RPUSH jobs"+strings.Repeat(" job", 15)))
				require.Equal(t, "OK", g.dial(0).do("XGROUP CREATE events workers $ MKSTREAM"))
				if code == "OOM" {
					require.Equal(t, "OK", g.dial(0).do("CONFIG SET maxmemory 1"))
					g.setFree(t, 1<<40, "SET k v", "-OOM ")
				} else {
					g.setFree(t, lowFree(), "SET k v", "-MISCONF ")
				}
				for i := range g.nodes {
					c := g.dial(i)
					for _, line := range []string{"RPOPLPUSH jobs active", "BLMOVE jobs active LEFT RIGHT 0", "EVAL " + anyCall + " 0 RPOPLPUSH jobs active"} {
						require.Equal(t, `"job"`, c.do(line), line)
					}
					require.Regexp(t, "^-BUSYGROUP ", c.do("XGROUP CREATE events workers $ MKSTREAM"))
					require.Regexp(t, "^-"+code+" ", c.do("XGROUP CREATE events others $"))
					require.Equal(t, "nil", c.do("BLMOVE empty active LEFT RIGHT 0.01"))
					require.Equal(t, `["job" "job"]`, c.pipeline("MULTI", "RPOPLPUSH jobs active", "EVAL "+anyCall+" 0 RPOP jobs", "EXEC")[3])
					require.Equal(t, "[1 1]", c.pipeline("MULTI", fmt.Sprint("ZADD unacked_index 1 ", i), fmt.Sprint("HSET unacked ", i, " job"), "EXEC")[3])
					require.Regexp(t, "^-(EXECABORT|"+code+") ", c.pipeline("MULTI", "RPOPLPUSH active jobs", "RPUSH jobs new", "EXEC")[3])
				}
				require.Equal(t, "0", g.dial(0).do("LLEN jobs"))
			})
		})
	}
}

func TestTheLastSpaceOfADiskIsForDeletions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startLowGroup(t)
		call := callAny(g.dial(0))
		require.Equal(t, "1", g.dial(0).do("RPUSH jobs a"))
		require.Equal(t, "OK", g.dial(0).do("MSET 0 v 1 v 2 v"))
		g.setFree(t, 8<<20, "DEL absent", "-MISCONF a disk of the group is nearly full")
		for i := range g.nodes {
			c := g.dial(i)
			for _, line := range []string{"EXPIRE jobs 100", "RPOPLPUSH jobs jobs", "BRPOP jobs 1", call + "LPOP jobs"} {
				require.Contains(t, c.do(line), "nearly full", "member %d: %s", i, line)
			}
			require.Equal(t, "1", c.do(call+"LLEN jobs"))
			require.Equal(t, "1", c.do(fmt.Sprint("DEL ", i)))
		}
		g.setFree(t, lowFree(), "DEL absent", "0")
	})
}

func TestAWorkerWaitsWhileADiskIsBrieflyNearlyFull(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"RPOPLPUSH jobs active", "BRPOPLPUSH jobs active 1"} {
		bubble.Run(t, line, func(t *testing.T) {
			g := startLowGroup(t)
			require.Equal(t, "1", g.dial(0).do("RPUSH jobs a"))
			g.setFree(t, 8<<20, "SET probe 1", "-MISCONF")
			c, reply := g.dial(0), make(chan string, 1)
			go func() { reply <- c.do(line) }()
			time.Sleep(time.Second)
			if !bubble.Real {
				require.Empty(t, reply)
			}
			g.setFree(t, lowFree(), "DEL absent", "0")
			got := <-reply
			if bubble.Real && strings.Contains(got, "nearly full") { // a busy machine may outlast the wait, or elect another leader
				g.dial(0).await("1", "LLEN jobs")
				return
			}
			require.Equal(t, `"a"`, got)

			g.setFree(t, 8<<20, "DEL absent", "-MISCONF a disk of the group is nearly full")
			time.Sleep(2 * time.Second)
			begun := time.Now()
			require.Contains(t, c.do("RPOP active"), "nearly full")
			if !bubble.Real {
				require.Less(t, time.Since(begun), time.Second, "no snapshot has helped")
			}
		})
	}
}
