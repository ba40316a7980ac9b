// Package undomark has the marks by which the log shows the transactions of an undo.
//
// An undo keeps no state, so a repeated one must find in the log what is done. Each of its transactions therefore has a
// mark that lists the writes which it takes back:
//
//	DISKV.EXEC diskv-import:{3560}:undo:18.1,19.4 ...
//
// The mark stands in the place of the key that routes the transaction. So it needs no permission, and the tag puts it
// into the shard of the keys. The prefix keeps the transaction out of the check for a conversion to a sharded cluster.
package undomark

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// prefix begins each mark. It is the prefix of the drafts of an import.
const prefix = "diskv-import:"

// Kind says what a transaction does.
type Kind string

// The kinds of marks.
const (
	Restore Kind = "undo"   // returns keys to their state before the writes
	Merge   Kind = "merge"  // adds the elements that the writes have removed
	Into    Kind = "into"   // writes the former values under other names
	Undone  Kind = "undone" // ends the announcement of the mass deletion that begins with the write
)

// Mark is the mark of a transaction. It is zero for the writes of other clients.
type Mark struct {
	Kind   Kind
	Writes []string // as SLOT.N, in the order of their text
}

// Key returns a mark with a hash tag.
func Key(tag int32, kind Kind, writes []string) string {
	writes = slices.Compact(slices.Sorted(slices.Values(writes)))
	return fmt.Sprintf("%s{%d}:%s:%s", prefix, tag, kind, strings.Join(writes, ","))
}

// Read returns the mark of a logged command.
func Read(args [][]byte) Mark {
	if len(args) < 2 || !bytes.HasPrefix(args[1], []byte(prefix)) || string(args[0]) != "DISKV.EXEC" {
		return Mark{}
	}
	_, rest, _ := strings.Cut(string(args[1]), "}:")
	kind, writes, _ := strings.Cut(rest, ":")
	if !slices.Contains([]Kind{Restore, Merge, Into, Undone}, Kind(kind)) {
		return Mark{}
	}
	return Mark{Kind(kind), slices.Sorted(strings.SplitSeq(writes, ","))}
}

// Lists reports whether the mark has a kind, and lists the write at SLOT.N.
func (m Mark) Lists(kind Kind, write string) bool {
	_, listed := slices.BinarySearch(m.Writes, write)
	return listed && m.Kind == kind
}
