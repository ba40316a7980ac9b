package faultfs

import "diskv/internal/vfs"

// Options configures a mount.
type Options struct{}

// Op is a set of operations.
type Op = vfs.Kind

// The operations that can fail.
const (
	OpWrite   = vfs.OpWrite
	OpSync    = vfs.OpSync
	OpSyncDir = vfs.OpSyncDir
	OpCreate  = vfs.OpCreate
	OpMkdir   = vfs.OpMkdir
	OpRename  = vfs.OpRename
	OpAny     = vfs.OpAny
)

// Free is [vfs.Mem.SetFree].
func (f *FS) Free(bytes int64) { f.SetFree(bytes) }
