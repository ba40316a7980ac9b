//go:build e2e

package scenarios

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// smallDisk mounts a file system of the given size. It returns "" where
// mounting is not allowed.
func smallDisk(t *testing.T, size int) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "disk")
	require.NoError(t, os.Mkdir(dir, 0o700))
	err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d", size))
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES) {
		return ""
	}
	require.NoError(t, err)
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// largeValue is incompressible, so that snapshots free no space.
func largeValue(n int) string { return text(rand.New(rand.NewPCG(uint64(n), 0)), 64<<10) }

// fill writes values under new keys until the process ends. It returns the number of keys.
func fill(t *testing.T, m *process.Member, n int) int {
	t.Helper()
	for c, ctx := dial(t, m), patiently(t); ctx.Err() == nil; {
		_, err := c.Do("SET", fmt.Sprint("k", n), largeValue(n))
		if err == nil {
			n++
		} else if !refusal(err) {
			break
		} else { // the member has noticed the full disk, but deletes still extend its log
			_, _ = c.Do(append([]string{"DEL"}, slices.Repeat([]string{strings.Repeat("k", 1000)}, 64)...)...)
		}
	}
	return n
}

// lastLine returns the last line that the process has printed.
func lastLine(m *process.Member) string {
	lines := strings.Split(strings.TrimSpace(m.Output()), "\n")
	return lines[len(lines)-1]
}

func requireKeys(t *testing.T, c *process.Conn, n int) {
	t.Helper()
	for i := range n {
		v, err := c.Do("STRLEN", fmt.Sprint("k", i))
		require.NoError(t, err)
		require.EqualValues(t, 64<<10, v.Int, "key %d of %d", i, n)
	}
}

func TestFullDisk(t *testing.T) {
	t.Parallel()
	const size = 64 << 20
	disk := smallDisk(t, size)
	limited := disk == ""
	var wrap []string
	if limited {
		// A limit on the size of files has the same effect on the log, with a
		// different error.
		t.Log("a file system may not be mounted here: the size of files is limited instead")
		disk = t.TempDir()
		wrap = []string{"/bin/sh", "-c", `ulimit -f 2048; exec "$0" "$@"`}
	}
	m := process.StartGroup(t, process.Options{Size: 1, Args: []string{"--min-free-bytes", "1"}, Prepare: func(m *process.Member) error {
		m.Dir, m.Wrap = filepath.Join(disk, "data"), wrap
		return nil
	}}).Members[0]
	written := 0
	var err error
	if !limited {
		// Another program takes half of the disk. The member notices it within a second.
		restart(t, m, "--min-free-bytes", fmt.Sprint(size/2))
		c := dial(t, m)
		for ; written < 10; written++ {
			_, err = c.Do("SET", fmt.Sprint("k", written), largeValue(written))
			require.NoError(t, err)
		}
		require.NoError(t, os.WriteFile(filepath.Join(disk, "ballast"), make([]byte, size/2), 0o600))
		require.Eventually(t, func() bool {
			_, err = c.Do("SET", "over", "the floor")
			return err != nil
		}, patience, 20*time.Millisecond)
		var refused resp.ErrorReply
		require.ErrorAs(t, err, &refused)
		require.Equal(t, "MISCONF", refused.Code())
		requireKeys(t, c, written)
		_, err = c.Do("DEL", "nosuch")
		require.NoError(t, err, "deletes continue")

		require.NoError(t, unix.Mount("tmpfs", disk, "tmpfs", unix.MS_REMOUNT, fmt.Sprintf("size=%d", 2*size)))
		require.Eventually(t, func() bool {
			_, err := c.Do("SET", "resumed", "yes")
			return err == nil
		}, patience, 20*time.Millisecond, "writes resume by themselves")
		m.Kill()
		require.NoError(t, unix.Mount("tmpfs", disk, "tmpfs", unix.MS_REMOUNT, fmt.Sprintf("size=%d", size)))
	}

	// Without a floor, the writes fill the whole disk.
	restart(t, m, "--snapshot-min-bytes", fmt.Sprint(size))
	written = fill(t, m, written)
	status, err := m.Wait(patiently(t))
	require.NoError(t, err)
	require.Equal(t, 1, status)
	last := lastLine(m)
	t.Logf("%d values written; then: %s", written, last)
	require.True(t, strings.HasPrefix(last, "diskvd: log: log "+filepath.Join(m.Dir, "wal")+" failed, nothing more is written to it: "), last)
	if !limited {
		require.Contains(t, last, syscall.ENOSPC.Error())
		require.Contains(t, last, "nothing acknowledged is lost: free some space on the disk of "+m.Dir+" and start again")
	}

	if !limited {
		// A start without space fails with a clear message and does no harm.
		// The preallocated part of the log may suffice for a start; then the
		// test fills that as well.
		for ready := true; ready; {
			require.NoError(t, m.Start("--snapshot-min-bytes", fmt.Sprint(4*size)))
			require.Eventually(t, func() bool {
				_, err := m.Get("/readyz")
				ready = err == nil
				return ready || !m.Running()
			}, patience, 5*time.Millisecond)
			if ready {
				written = fill(t, m, written)
			}
			status, err := m.Wait(patiently(t))
			require.NoError(t, err)
			require.Equal(t, 1, status)
		}
		require.Contains(t, lastLine(m), "no space left on device; nothing acknowledged is lost: free some space on the disk of ")
		require.NoError(t, unix.Mount("tmpfs", disk, "tmpfs", unix.MS_REMOUNT, fmt.Sprintf("size=%d", 4*size)))
	}
	m.Wrap = nil
	restart(t, m)
	c := dial(t, m)
	requireKeys(t, c, written)
	_, err = c.Do("SET", "room", "again")
	require.NoError(t, err)
}
