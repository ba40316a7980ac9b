//go:build e2e

package scenarios

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/tests/support/faultfs"
	"diskv/tests/support/process"
)

// mountedGroup is a group in which each member has a disk that can lose power and
// fail.
type mountedGroup struct {
	*process.Group
	disks []*faultfs.FS
}

// newMountedGroup starts a group on such disks and waits until it is ready.
func newMountedGroup(t *testing.T, size int, args ...string) *mountedGroup {
	t.Helper()
	d := &mountedGroup{}
	for range size {
		d.disks = append(d.disks, faultfs.New(t))
	}
	d.Group = process.StartGroup(t, process.Options{
		Size: size, Args: args,
		Prepare: func(m *process.Member) error {
			m.Dir = filepath.Join(d.disks[m.Index].Dir(), "data")
			return nil
		},
	})
	return d
}

// cut cuts the power of several members at once and starts them again.
func (d *mountedGroup) cut(t *testing.T, seed uint64, members ...*process.Member) {
	t.Helper()
	for _, m := range members {
		d.disks[m.Index].PowerCut(seed + uint64(m.Index))
	}
	for _, m := range members {
		m.Kill()
	}
	for _, m := range members {
		d.disks[m.Index].PowerOn()
		require.NoError(t, m.Start())
	}
}

func TestPowerCutOfOneUnderLoad(t *testing.T) {
	t.Parallel()
	d := newMountedGroup(t, 3, "--snapshot-min-bytes", "16384")
	l := startLoad(t, d.Group)
	for seed := range uint64(6) {
		l.AwaitWrites(150)
		m := d.Members[seed%3]
		d.cut(t, 10*seed, m)
		require.NoError(t, m.Ready(patiently(t)))
	}
	finish(t, d.Group, l)
	requireNoLostDisk(t, d.Group)
}

func TestPowerCutOfAllUnderLoad(t *testing.T) {
	t.Parallel()
	d := newMountedGroup(t, 3, "--snapshot-min-bytes", "16384")
	l := startLoad(t, d.Group)
	for seed := range uint64(5) {
		l.AwaitWrites(150)
		d.cut(t, 10*seed, d.Members...)
		l.AwaitWrites(1)
	}
	finish(t, d.Group, l)
	requireNoLostDisk(t, d.Group)
}

// writeUntil writes values under new keys until a write fails. It returns the
// number of acknowledged writes.
func writeUntil(t *testing.T, m *process.Member, from int) int {
	t.Helper()
	c := dial(t, m)
	end := time.Now().Add(patience)
	for n := from; ; n++ {
		if _, err := c.Do("SET", fmt.Sprint("k", n), value(n)); err != nil {
			return n
		}
		require.True(t, time.Now().Before(end), "the fault is met")
	}
}

func value(n int) string { return fmt.Sprint(n, " ", strings.Repeat("v", n*997%20_000)) }

// requireValues checks that all n acknowledged values exist. It reports whether
// the next one exists too, because the failed write may have taken effect.
func requireValues(t *testing.T, m *process.Member, n int) bool {
	t.Helper()
	require.NoError(t, m.Ready(patiently(t)))
	c := dial(t, m)
	get := func(i int) (string, bool) {
		v, err := c.Do("GET", fmt.Sprint("k", i))
		require.NoError(t, err)
		return string(v.Str), !v.IsNull()
	}
	for i := range n {
		v, _ := get(i)
		require.Equal(t, value(i), v, "key %d of %d", i, n)
	}
	v, more := get(n)
	if more {
		require.Equal(t, value(n), v)
	}
	return more
}

// Each fault ends the process with one clear line. All acknowledged writes
// exist after the next start, with or without a power cut after the fault.
func TestDiskThatFailsEndsTheProcess(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		fault faultfs.Fault
		says  syscall.Errno
	}{
		{"a sync", faultfs.Fault{Op: vfs.OpSync, Path: "data/wal/", Err: syscall.EIO, After: 150, Count: 1}, syscall.EIO},
		{"a write", faultfs.Fault{Op: vfs.OpWrite, Path: "data/wal/", Err: syscall.EIO, After: 150}, syscall.EIO},
		{"a write that is cut short", faultfs.Fault{Op: vfs.OpWrite, Path: "data/wal/", Err: syscall.EIO, Short: 1000, After: 150}, syscall.EIO},
		{"no space for an append", faultfs.Fault{Op: vfs.OpWrite, Path: "data/wal/", Err: syscall.ENOSPC, Short: 700, After: 150}, syscall.ENOSPC},
		{"no space for a segment", faultfs.Fault{Op: vfs.OpMkdir, Path: "data/wal/", Err: syscall.ENOSPC}, syscall.ENOSPC},
		{"no space for the name of a segment", faultfs.Fault{Op: vfs.OpSyncDir, Path: "data/wal/", Err: syscall.ENOSPC}, syscall.ENOSPC},
		{"no space for MANIFEST", faultfs.Fault{Op: vfs.OpWrite | vfs.OpCreate, Path: "MANIFEST.new", Err: syscall.ENOSPC}, syscall.ENOSPC},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			d := newMountedGroup(t, 1, "--snapshot-min-bytes", "32768", "--min-free-bytes", "1")
			m, disk := d.Members[0], d.disks[0]
			armed := disk.Fault(c.fault)
			n := writeUntil(t, m, 0)
			status, err := m.Wait(patiently(t))
			require.NoError(t, err)
			assert.Equal(t, 1, status)
			assert.NotZero(t, armed.Hits())
			last := lastLine(m)
			assert.Contains(t, last, "diskvd: ")
			assert.Contains(t, last, c.says.Error())
			if c.says == syscall.ENOSPC {
				assert.Contains(t, last, "nothing acknowledged is lost: free some space on the disk of "+m.Dir+" and start again")
			}

			disk.Clear()
			require.NoError(t, m.Start())
			more := requireValues(t, m, n)
			disk.PowerCut(0)
			m.Kill()
			disk.PowerOn()
			require.NoError(t, m.Start())
			assert.Equal(t, more, requireValues(t, m, n), "a value that was read is durable")
			t.Logf("%d values were acknowledged; then: %s", n, last)
		})
	}
}

// A failed snapshot does not end the process. The member retries it after 10 s
// and keeps the log until then.
func TestSnapshotThatFailsIsTriedAgain(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]faultfs.Fault{
		"no space": {Op: vfs.OpWrite, Path: "data/snapshot/", Err: syscall.ENOSPC, Short: 100, Count: 2},
		"a sync":   {Op: vfs.OpSync, Path: "data/snapshot/", Err: syscall.EIO, Count: 1},
		"a name":   {Op: vfs.OpRename, Path: "data/snapshot/", Err: syscall.EIO, Count: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newMountedGroup(t, 1, "--snapshot-min-bytes", "16384", "--min-free-bytes", "1")
			m, disk := d.Members[0], d.disks[0]
			armed := disk.Fault(fault)
			c := dial(t, m)
			const keys = 5
			set := func() {
				for n := range keys {
					_, err := c.Do("SET", fmt.Sprint("k", n), value(n))
					require.NoError(t, err, "writes go on")
				}
			}
			for end := time.Now().Add(patience); armed.Hits() == 0; set() {
				require.True(t, time.Now().Before(end), "a snapshot is begun")
			}
			set()
			require.Eventually(t, func() bool { return fieldOf(t, m, "snapshot_slot") > 0 }, patience, 50*time.Millisecond)
			set()
			assert.Contains(t, m.Output(), "snapshot could not be written")
			assert.Contains(t, m.Output(), fault.Err.Error())
			d.cut(t, 8, m)
			assert.False(t, requireValues(t, m, keys))
		})
	}
}

// The next write completes one that was cut short without an error.
func TestShortWritesAreFinished(t *testing.T) {
	t.Parallel()
	d := newMountedGroup(t, 1)
	m, disk := d.Members[0], d.disks[0]
	armed := disk.Fault(faultfs.Fault{Op: vfs.OpWrite, Path: "data/wal/", Short: 61})
	c := newClerk(t, d.Public)
	const writes = 15
	for n := range writes {
		require.NoError(t, c.put(fmt.Sprint("k", n), value(n)))
	}
	assert.Greater(t, armed.Hits(), 50)
	d.cut(t, 8, m)
	assert.False(t, requireValues(t, m, writes))
}

func TestLeaderWhoseDiskHangsIsReplaced(t *testing.T) {
	t.Parallel()
	d := newMountedGroup(t, 3)
	l := startLoad(t, d.Group)
	l.AwaitWrites(100)
	leader := leaderOf(t, d.Group)
	disk := d.disks[leader.Index]
	begun := time.Now()
	disk.Fault(faultfs.Fault{Op: vfs.OpSync | vfs.OpSyncDir, Delay: time.Hour})
	var next *process.Member
	require.Eventually(t, func() bool {
		next = leaderOf(t, d.Group)
		return next != leader
	}, patience, 5*time.Millisecond)
	t.Logf("member %d leads %v after the disk of member %d hung", next.Index, round(time.Since(begun)), leader.Index)
	l.AwaitWrites(200)
	disk.Clear()
	l.AwaitWrites(50)
	finish(t, d.Group, l)
	requireNoLostDisk(t, d.Group)
}

func TestSlowDiskOfAFollowerDelaysNoWrite(t *testing.T) {
	t.Parallel()
	d := newMountedGroup(t, 3)
	leader := leaderOf(t, d.Group)
	slow := d.Members[(leader.Index+1)%3]
	restart(t, slow, "--election-timeout", "1m") // it stays a follower
	disk := d.disks[slow.Index]
	armed := disk.Fault(faultfs.Fault{Op: vfs.OpSync, Delay: time.Hour})
	c := newClerk(t, d.Public)
	const writes = 100
	for n := range writes {
		require.NoError(t, c.put(fmt.Sprint("k", n), value(n)))
	}
	require.Eventually(t, func() bool { return armed.Hits() > 0 }, patience, time.Millisecond)
	disk.Clear()
	disk.Fault(faultfs.Fault{Op: vfs.OpSync, Delay: time.Second})
	for n := range writes {
		require.NoError(t, c.put(fmt.Sprint("k", writes+n), value(writes+n)))
	}
	require.NoError(t, d.Converged(patiently(t)), "the slow one keeps up")
	for n := range 2 * writes {
		c.mustHold(t, fmt.Sprint("k", n), value(n))
	}
}
