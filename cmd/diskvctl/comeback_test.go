package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestAHungDiskShowsInAnIdleGroup(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size, offset int // of the member from the leader
		headline     string
	}{"single node": {1, 0, "DOWN"}, "follower": {3, 1, "can lose 0 more"}, "leader": {3, 0, "can lose 0 more"}} {
		bubble.Run(t, name, func(t *testing.T) {
			disks, onDisks := inproc.Disks(c.size)
			g := inproc.StartSteady(t, c.size, onDisks)
			do := at(t, g.Addrs...)
			awaitStatus(t, do, "nothing to do")
			hung := (g.Leader() + c.offset) % c.size
			thaw := disks[hung].Hang()
			defer thaw()

			begun := time.Now()
			got := awaitStatus(t, do, fmt.Sprintf("next: member %d .* has a disk that hangs or fails.*Check the disk", hung))
			if !bubble.Real {
				require.Less(t, time.Since(begun), 10*time.Second)
			}
			require.Equal(t, exitUnhealthy, got.status)
			require.Contains(t, got.stdout, c.headline)
			require.Contains(t, do("doctor").stdout, "has a disk that hangs or fails")

			thaw()
			require.Equal(t, cli.ExitOK, awaitStatus(t, do, "nothing to do").status)
		})
	}
}

func TestUnreadableDisksAreNoLostMajority(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var outage atomic.Bool
		g := inproc.Start(t, 3, func(o *server.Options) {
			o.FS = vfs.Hook(func(op *vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.HasPrefix(op.Path, o.Dir+"/wal/") && outage.Load() {
					return syscall.EIO
				}
				return nil
			}).FS(vfs.OS)
		})
		for i := range 3 {
			g.Stop(i)
		}
		outage.Store(true)
		for i := range 3 {
			g.Run(i)
		}
		do := at(t, g.Addrs...)
		got := awaitStatus(t, do, "next: member .* has a disk that hangs or fails")
		require.NotContains(t, got.stdout, "manual recovery")

		outage.Store(false)
		awaitStatus(t, do, "can lose 1 more")
	})
}

// The member has just started, so only the leader can know that it is more than a moment behind.
func TestAMemberThatIsBehindDoesNotCount(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var unreadable atomic.Bool
		readable := make(chan struct{})
		g := inproc.StartSteady(t, 3, func(o *server.Options) {
			o.Replica.WindowBytes = 1
			o.Replica.IdleTime = time.Hour
			o.FS = vfs.Hook(func(op *vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.HasPrefix(op.Path, o.Dir+"/wal/") && unreadable.Load() {
					<-readable
				}
				return nil
			}).FS(vfs.OS)
		})
		leader := g.Leader()
		away := (leader + 1) % 3
		g.Stop(away)
		for range 5 {
			g.Do(leader, "INCR", "n")
		}
		require.Eventually(t, func() bool {
			s, err := g.Nodes[leader].Status()
			return err == nil && s.Members[paxos.ReplicaID(away)].Behind
		}, time.Minute, 100*time.Millisecond)

		g.Options[away].FS = nil
		unreadable.Store(true)
		release := sync.OnceFunc(func() { close(readable) })
		defer release()
		g.Run(away)
		do := at(t, g.Addrs...)
		got := awaitStatus(t, do, fmt.Sprintf("next: member %d .* is more than 10 seconds behind", away))
		require.Equal(t, exitUnhealthy, got.status)
		require.Contains(t, got.stdout, "can lose 0 more")

		release()
		awaitStatus(t, do, "(?s)can lose 1 more.*nothing to do")
	})
}

// crampedGroup returns a group with values on disk, and a follower that is stopped. Its disk has no room for a second copy.
func crampedGroup(t *testing.T, changes ...func(*server.Options)) (g *inproc.Group, disks []*inproc.Disk, away int) {
	t.Helper()
	disks, onDisks := inproc.Disks(3)
	g = inproc.StartSteady(t, 3, onDisks, inproc.Spilling, func(o *server.Options) {
		o.Replica.WindowBytes = 1
		o.Replica.SnapshotMinBytes = 256 << 10
		o.SegmentBytes = 256 << 10
		o.MinFreeBytes = 1
		for _, change := range changes {
			change(o)
		}
	})
	g.Do(g.Leader(), "CONFIG", "SET", "values-on-disk", "yes")
	overwrite(g, "a")
	g.AwaitEven() // a follower that lacks some values has room for a copy
	away = (g.Leader() + 1) % 3
	const size = 2*crampedKeys*crampedBytes - crampedBytes // also too small without its log, whose size varies
	for tries := 0; ; tries++ {
		g.Save(away)
		g.Stop(away)
		if disks[away].Used() < size-crampedBytes {
			break
		}
		// It still keeps log for the others, or a spill has followed the snapshot.
		require.Less(t, tries, 20, "its files do not shrink")
		g.Run(away)
		g.AwaitReady()
		time.Sleep(2 * time.Second)
	}
	disks[away].Size.Store(size)
	return g, disks, away
}

const crampedKeys, crampedBytes = 20, 100_000

func overwrite(g *inproc.Group, letter string) {
	for key := range crampedKeys {
		g.Do(g.Leader(), "SET", fmt.Sprint(key), strings.Repeat(letter, crampedBytes))
	}
}

func TestAMemberComesBackToASmallDisk(t *testing.T) {
	t.Parallel()
	for name, absence := range map[string]func(t *testing.T, g *inproc.Group, away int){
		"outdated": func(*testing.T, *inproc.Group, int) {},
		"damaged": func(t *testing.T, g *inproc.Group, away int) {
			t.Helper()
			require.NoError(t, os.RemoveAll(filepath.Join(g.Options[away].Dir, "wal")))
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			g, _, away := crampedGroup(t)
			absence(t, g, away)
			overwrite(g, "b")
			overwrite(g, "c")
			g.Save(g.Leader())
			g.Run(away)

			do := at(t, g.Addrs...)
			awaitStatus(t, do, fmt.Sprintf("member %d .* cannot copy the data of its group, because its disk lacks", away))
			awaitStatus(t, do, "can lose 1 more")
			require.Equal(t, strings.Repeat("c", crampedBytes), g.Do(away, "GET", "0"))
			left, _ := filepath.Glob(filepath.Join(g.Options[away].Dir, "quarantine", "*"))
			require.Empty(t, left)
		})
	}
}

func TestAMemberKeepsItsFilesWhileAnotherIsDown(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, disks, away := crampedGroup(t)
		overwrite(g, "b")
		overwrite(g, "c")
		leader := g.Leader()
		g.Save(leader)
		files := g.ValueFiles(away)
		g.Stop(3 - leader - away)
		g.Run(away)

		do := at(t, g.Addrs...)
		const advice = "because its disk lacks"
		awaitStatus(t, do, advice)
		require.Never(t, func() bool { return len(g.ValueFiles(away)) < len(files) }, 8*time.Second, time.Second)
		require.Contains(t, do("status").stdout, advice)

		disks[away].Size.Store(0)
		awaitStatus(t, do, "up, can lose 0 more")
		require.Equal(t, "OK", g.Do(away, "SET", "k", "v"))
	})
}

// awaitStatus is [retried] for a status that takes seconds to change.
func awaitStatus(t *testing.T, do func(...string) outcome, pattern string) (got outcome) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		got = do("status")
		assert.Regexp(c, pattern, got.stdout)
	}, time.Minute, 250*time.Millisecond)
	return got
}
