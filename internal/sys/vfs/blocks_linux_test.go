package vfs

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestFreeSpaceCountsFragmentsAndInodes(t *testing.T) {
	require.EqualValues(t, 4096, blockBytes(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096}))
	require.EqualValues(t, 512, blockBytes(&unix.Statfs_t{Bsize: 512}))
	require.EqualValues(t, 1<<40, usableBytes(1<<40, 1000, FewInodes))
	require.EqualValues(t, 1<<40, usableBytes(1<<40, 0, 0), "btrfs counts no inodes")
	require.EqualValues(t, 2*bytesPerInode, usableBytes(1<<40, 1000, 2))
}
