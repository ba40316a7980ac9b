//go:build !allcold

package spill

import (
	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// Only tests have a shelf, which allcold.go explains. The compiler removes these functions, and the branches that depend on them.

// HasShelf reports whether some stubs may refer to a file that no snapshot can name.
func HasShelf(keyspace.Files) bool { return false }

// Committed follows the changes of each command.
func (*Values) Committed(*keyspace.Space) {}

func (*Values) wantsShelf() bool                                   { return false }
func (*Values) usesShelf() bool                                    { return false }
func (*Values) shelve(it keyspace.Item) (_ keyspace.Item, ok bool) { return it, false }
func (*Values) hideShelf(*cold.Stats)                              {}
