package host_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"diskv/internal/sys/host"
)

func TestSocketIsUsedWithoutWaiting(t *testing.T) {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	require.NoError(t, err)
	defer func() { _ = unix.Close(ends[0]) }()
	require.NoError(t, unix.SetNonblock(ends[0], true))
	here, there, b := uintptr(ends[0]), uintptr(ends[1]), make([]byte, 8)

	n, err := host.ReadNow(here, b)
	require.ErrorIs(t, err, unix.EAGAIN)
	require.Zero(t, n)

	_, err = host.WriteNow(there, []byte("last"))
	require.NoError(t, err)
	require.False(t, host.HungUp(here), "unread bytes are no end")
	require.NoError(t, unix.Close(ends[1]))
	require.True(t, host.HungUp(here), "unread bytes hide no end")

	n, err = host.ReadNow(here, b)
	require.NoError(t, err)
	require.Equal(t, "last", string(b[:n]))
}

func TestLockIsSeen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "LOCK")
	require.False(t, host.Locked(path))
	f, err := os.Create(path)
	require.NoError(t, err)
	require.False(t, host.Locked(path))
	require.NoError(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
	require.True(t, host.Locked(path))
	require.NoError(t, f.Close())
	require.False(t, host.Locked(path))
}

func TestMemoryIsCountedInBytes(t *testing.T) {
	require.Greater(t, host.PeakResident(), uint64(1<<20))
	require.Less(t, host.PeakResident(), host.Memory())
}
