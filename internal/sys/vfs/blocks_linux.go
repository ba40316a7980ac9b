package vfs

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// blockBytes returns the unit of the counts of blocks. On a folder that a virtual machine shares, Bsize is the far larger size of a transfer.
func blockBytes(st *unix.Statfs_t) uint64 { return uint64(cmp.Or(st.Frsize, st.Bsize)) }
