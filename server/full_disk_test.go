package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/process"
)

// Another program fills the disk at once, and the next write ends the node.
func TestAMemberStartsOnAFullDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disks, onDisks := inproc.Disks(1)
		g := inproc.Start(t, 1, onDisks, func(o *server.Options) {
			o.MinFreeBytes = 256 << 20
			o.Replica.IdleTime = time.Hour
		})
		for key := range 20 {
			g.Do(0, "SET", fmt.Sprint(key), strings.Repeat("v", 100_000))
		}
		awaitReserve(t, g.Options[0].Dir)
		disks[0].FillBefore("the last write")
		c, err := process.Dial(g.Addrs[0])
		require.NoError(t, err)
		defer c.Close()
		_, err = c.Do("SET", "k", "the last write")
		require.Error(t, err)
		require.ErrorContains(t, g.AwaitEnd(0), "no space left")

		g.Options[0].Replica.IdleTime = time.Second
		g.Run(0)
		g.AwaitReady()
		g.Do(0, "DEL", "0")
		g.Do(0, "FLUSHALL")
		require.Eventually(t, func() bool {
			free, _ := disks[0].FreeBytes("")
			return free > 5<<20
		}, patience, time.Second, "a snapshot frees the log")
	})
}

// awaitReserve waits until a node has its whole reserve of disk space.
func awaitReserve(t *testing.T, dir string) {
	t.Helper()
	require.Eventually(t, func() bool {
		reserve, err := os.Stat(filepath.Join(dir, "RESERVE"))
		return err == nil && reserve.Size() == 8<<20
	}, patience, 100*time.Millisecond)
}

// coldQueues returns a node with queues in value files, whose disk is low.
func coldQueues(t *testing.T, queues int, free int64) (*inproc.Disk, *process.Conn) {
	t.Helper()
	disks, onDisks := inproc.Disks(1)
	g := inproc.Start(t, 1, onDisks, inproc.Spilling, func(o *server.Options) {
		o.Replica.SnapshotMinBytes = 64 << 10
		o.SegmentBytes = 64 << 10
		o.MinFreeBytes = 2 << 20
	})
	g.Do(0, "CONFIG", "SET", "values-on-disk", "yes")
	for q := range queues {
		g.Do(0, "RPUSH", fmt.Sprint("q", q), "job", strings.Repeat("x", 30_000))
	}
	g.SaveAllCold(0)
	time.Sleep(time.Second) // the log gives its preallocated space back
	disks[0].Size.Store(disks[0].Used() + free)
	c, err := process.Dial(g.Addrs[0])
	require.NoError(t, err)
	t.Cleanup(c.Close)
	require.Eventually(t, func() bool {
		_, err := c.Do("SET", "probe", "1")
		return err != nil
	}, patience, 100*time.Millisecond)
	return disks[0], c
}

// Each pop makes the node write the rest of its queue again.
func TestPopsFromColdQueuesWaitForTheCleaning(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const queues, free = 100, 1 << 20
		disk, c := coldQueues(t, queues, free)
		begun := time.Now()
		for q := range queues {
			job, err := c.Do("LPOP", fmt.Sprint("q", q*7%queues))
			require.NoError(t, err)
			require.Equal(t, "job", string(job.Str))
			left, _ := disk.FreeBytes("")
			require.Greater(t, left, int64(free/8))
		}
		require.Greater(t, time.Since(begun), 2*time.Second)
	})
}

// The disk is not low yet, so the whole pipeline passes its checks.
func TestAPipelineOfColdPopsNoticesALowDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const queues, least = 64, 16 << 20
		disks, onDisks := inproc.Disks(1)
		g := startGroup(t, 1, onDisks, func(o *server.Options) {
			inproc.Spilling(o)
			o.Replica.SnapshotMinBytes = 1 << 20
			o.MinFreeBytes = least
		})
		c := g.dial(0)
		c.do("CONFIG SET values-on-disk yes")
		var pops []string
		for q := range queues {
			c.do(fmt.Sprintf("RPUSH q%d job%s", q, strings.Repeat(" "+strings.Repeat("x", 50_000), 10)))
			pops = append(pops, fmt.Sprint("LPOP q", q))
		}
		g.SaveAllCold(0)
		g.Stop(0)
		g.Run(0)
		g.AwaitReady()
		awaitReserve(t, g.Options[0].Dir)
		disks[0].Size.Store(disks[0].Used() + least + 3<<20)
		time.Sleep(time.Second) // for a measurement
		c = g.dial(0)
		require.Contains(t, c.text("INFO persistence"), "disk_low:0")
		begun := time.Now()
		require.Equal(t, slices.Repeat([]string{`"job"`}, queues), c.pipeline(pops...))
		outlasted := strings.Contains(g.Logs[0].String(), "disk space is sufficient again") // the cleaning may end the pacing
		require.True(t, outlasted || time.Since(begun) > time.Second, "the pops were not paced")
		require.NotContains(t, g.Logs[0].String(), "could not be moved to disk")
	})
}

// The disk has no space for a cleaning, and for only one more copy of the lists.
func TestAWorkerDrainsLargeColdListsInTurns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const queues, jobs, free = 12, 40, 30 << 20
		disks, onDisks := inproc.Disks(1)
		g := startGroup(t, 1, onDisks, func(o *server.Options) { o.MinFreeBytes = 256 << 20 })
		c := g.dial(0)
		job := strings.Repeat("x", 20_000)
		for q := range 4 * queues {
			c.do(fmt.Sprint("RPUSH q", q, strings.Repeat(" "+job, jobs)))
		}
		c.do("CONFIG SET values-on-disk yes")
		g.SaveAllCold(0)
		disks[0].Size.Store(disks[0].Used() + 150<<20)
		require.Eventually(t, func() bool {
			reserve, err := os.Stat(filepath.Join(g.Options[0].Dir, "RESERVE"))
			return err == nil && reserve.Size() == 24<<20
		}, patience, 100*time.Millisecond)
		disks[0].Size.Store(disks[0].Used() + free)
		time.Sleep(2 * time.Second) // for a measurement
		for n := range queues * jobs {
			require.Equal(t, job, g.Do(0, "LPOP", fmt.Sprint("q", n%queues)))
			time.Sleep(10 * time.Millisecond)
		}
		left, _ := disks[0].FreeBytes("")
		require.Greater(t, left, int64(free-2<<20), "no list was written again")
	})
}

func TestADiskWithoutSpaceForColdQueuesLetsClientsDeleteThem(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, c := coldQueues(t, 20, 200<<10)
		_, err := c.Do("LPOP", "q0")
		require.ErrorContains(t, err, "MISCONF a disk of the group has no space to write a changed value")
		for q := 1; q < 20; q++ {
			_, err = c.Do("DEL", fmt.Sprint("q", q))
			require.NoError(t, err)
		}
		require.Eventually(t, func() bool {
			_, err = c.Do("LPOP", "q0")
			return err == nil
		}, patience, time.Second)
	})
}
