package vfs

import (
	"fmt"
	"math/bits"
)

// Kind is the kind of an operation. Kinds are bits, so their sum is a set of kinds.
type Kind uint16

// The kinds of operations.
const (
	OpRead     Kind = 1 << iota
	OpWrite         // Off and Data
	OpTruncate      // Off is the new size; for a Hook also Allocate
	OpFlush         // StartFlush
	OpSync          // of a file
	OpSyncDir
	OpOpen // without os.O_CREATE
	OpCreate
	OpMkdir
	OpRename // from From to Path
	OpRemove

	// Only recordings have the remaining kinds.
	OpFailedSync
	OpDropCaches
	OpPowerCut // Variant

	// OpAny is the set of all kinds that a Hook sees.
	OpAny = OpFailedSync - 1
)

// String returns the name of a single kind.
func (k Kind) String() string {
	return [17]string{
		"read", "write", "truncate", "flush", "sync", "sync directory", "open", "create", "mkdir", "rename", "remove",
		"failed sync", "drop caches", "power cut",
	}[bits.TrailingZeros16(uint16(k))]
}

// Op is an operation on a file system. Its kind determines the fields in use.
type Op struct {
	Kind       Kind
	Path, From string
	Inode      Inode // in a recording: the target of a write, truncation or sync
	Off        int64
	Data       []byte
	Variant    Variant
}

// String describes the operation.
func (op Op) String() string {
	switch op.Kind {
	case OpRename:
		return fmt.Sprintf("rename %s to %s", op.From, op.Path)
	case OpWrite:
		return fmt.Sprintf("write %d bytes at %d of %s", len(op.Data), op.Off, op.Path)
	}
	return fmt.Sprintf("%v %s", op.Kind, op.Path)
}
