package server_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// backlogJobs is the number of jobs in the list of [backlogGroup]. They have six times its data limit.
const backlogJobs = 3000

func jobName(n int) string { return fmt.Sprint("job", n) }

func backlogJob(n int) string { return inproc.ColdValue(jobName(n)) }

// backlogGroup starts a group whose list q lies in blocks of 4 KiB on disk. RPOP takes job 0.
func backlogGroup(t *testing.T, size int, changes ...func(*server.Options)) (*group, *conn) {
	t.Helper()
	small := func(o *server.Options) {
		o.SegmentBytes = 64 << 10
		o.Replica.SnapshotMinBytes = 128 << 10
		o.Forward = true
	}
	g := startGroup(t, size, append(changes, oneMiB, small)...)
	c := g.dialLeader()
	require.Equal(t, "OK", c.do("CONFIG SET values-on-disk yes list-spill-bytes 64kb"))
	for first := 0; first < backlogJobs; first += 50 {
		push := []string{"LPUSH", "q"}
		for n := range 50 {
			push = append(push, backlogJob(first+n))
		}
		require.Equal(t, fmt.Sprint(first+50), c.args(push...))
	}
	g.AwaitEven()
	for i := range size {
		require.Equal(t, "OK", g.dial(i).do("SAVE"))
		require.Greater(t, g.valueStatus(i).ColdBytes, int64(2<<20))
	}
	return g, c
}

// takeJobs pops jobs from a number on, and requires their order. It stops at the end of the list or at an error, and returns the next number.
func (c *conn) takeJobs(next int) (int, error) {
	c.t.Helper()
	for {
		reply, err := c.Do("BLMPOP", "0.1", "1", "q", "RIGHT", "COUNT", "25")
		if err != nil || reply.IsNull() {
			return next, err
		}
		for _, job := range reply.Elems[1].Elems {
			require.Equal(c.t, backlogJob(next), string(job.Str))
			next++
		}
	}
}

func (c *conn) requireBacklog() {
	c.t.Helper()
	taken, err := c.takeJobs(0)
	require.NoError(c.t, err)
	require.Equal(c.t, backlogJobs, taken)
}

func TestBacklogSurvivesALostDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := backlogGroup(t, 3)
		lost := g.leader()
		g.stop(lost)
		require.NoError(t, os.RemoveAll(g.opts[lost].Dir))
		g.opts[lost].Bootstrap = false
		g.start(lost)
		g.awaitRecovered(lost)
		require.Greater(t, g.valueStatus(lost).ColdBytes, int64(2<<20))
		g.dial(lost).requireBacklog()
	})
}

func TestWorkersDrainABacklogOnALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks, onDisks := inproc.Disks(1)
		g, c := backlogGroup(t, 1, onDisks, func(o *server.Options) { o.MinFreeBytes = 512 << 10 })
		time.Sleep(10 * time.Second) // the member drops its log some time after a snapshot
		disks[0].Size.Store(disks[0].Used() + 400<<10)
		c.awaitReply("INFO", "disk_low:1")
		require.Contains(t, c.do("LPUSH q refused"), "bytes free")

		began := time.Now()
		c.requireBacklog()
		require.Less(t, time.Since(began), 10*time.Second, "the low disk does not pace the workers")
		require.Eventually(t, func() bool { return len(g.valueFiles(0)) == 0 }, patience, 100*time.Millisecond)
		c.awaitReply("INFO", "disk_low:0")
		require.Equal(t, "1", c.do("LPUSH q again"))
	})
}

// Nobody knows of the damage before the workers come near it.
func TestLostBlockStopsOnlyThePopsOfItsList(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		for _, lost := range []int{100, 1500} {
			bubble.Run(t, fmt.Sprint(size, " members, job ", lost), func(t *testing.T) {
				g, c := backlogGroup(t, size)
				for i := range size {
					g.RotValue(i, jobName(lost))
				}
				taken, err := c.takeJobs(0)
				require.ErrorContains(t, err, `IOERR not executed: the value of key "q" is damaged`)
				require.LessOrEqual(t, taken, lost)
				c = g.dialLeader() // the worker's next write would count as part of its failed pipeline
				require.Equal(t, fmt.Sprint(backlogJobs-taken+1), c.do("LPUSH q new"))
				for i := range size {
					require.Contains(t, g.dial(i).do("RPOP q"), "-IOERR ")
					require.Equal(t, "OK", g.dial(i).do("SET other value"))
				}
				read := fmt.Sprint("LINDEX q ", taken-lost-1)
				require.Contains(t, g.dialLeader().pipeline("MULTI", "INCR n", read, "EXEC")[3], "-IOERR not executed")
				require.Equal(t, []string{"q"}, g.valueStatus(g.leader()).LostKeys)
				require.Equal(t, []string{"1", "1"}, c.pipeline("DEL q", "LPUSH q job"))
				require.Equal(t, "job", c.text("RPOP q"))
			})
		}
	}
}

// The writes of a source seal nothing.
func TestStandbyNeedsMemoryForAWholeBacklog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, source := backlogGroup(t, 1, func(o *server.Options) { o.Listen = "127.0.0.1:0" })
		follow := func(changes ...func(*server.Options)) *group {
			g := steadyGroup(t, 1, changes...)
			c := g.dial(0)
			require.Equal(t, "OK", c.do("CONFIG SET values-on-disk yes list-spill-bytes 64kb"))
			require.Equal(t, "OK", c.do(fmt.Sprint("REPLICAOF 127.0.0.1 ", source.infoNumber("tcp_port"))))
			return g
		}
		small := follow(oneMiB)
		awaitPage(t, nil, "http://"+small.nodes[0].HTTPAddr()+"/status.json", "has stopped following", "memory")

		large := follow()
		large.awaitInfo(0, "master_link_status:up")
		source.do("RPOP q 500")
		c := large.dial(0)
		c.await(fmt.Sprint(backlogJobs-500), "LLEN q")
		require.Equal(t, "OK", c.do("REPLICAOF NO ONE"))
		taken, err := c.takeJobs(500)
		require.NoError(t, err)
		require.Equal(t, backlogJobs, taken)
	})
}
