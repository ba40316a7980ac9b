// Package undomark has the marks by which the log shows the transactions of an undo.
//
// An undo keeps no state, so a repeated one must find in the log what is done. Each of its transactions therefore has a
// mark that lists the writes which it takes back:
//
//	DISKV.EXEC diskv-import:5f0c81d2{3560}:undo:18.1,19.4 ...
//
// The mark stands in the place of the key that routes the transaction. So it needs no permission, and the tag puts it
// into the shard of the keys. The prefix keeps the transaction out of the check for a conversion to a sharded cluster.
// The text before the tag is a random id of the run, which tells two undos apart. The marks of release 0.5 have none.
//
// A transaction that restores some keys and merges others also lists a digest of each merged key:
//
//	DISKV.EXEC diskv-import:5f0c81d2{3560}:joint:18.1,19.4:8c2574892063f995 ...
package undomark

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// prefix begins each mark. It is the prefix of the drafts of an import.
const prefix = "diskv-import:"

// runBytes is the length of the id of a run.
const runBytes = 8

// Kind says what a transaction does.
type Kind string

// The kinds of marks.
const (
	Restore Kind = "undo"   // returns keys to their state before the writes
	Merge   Kind = "merge"  // adds the elements that the writes have removed
	Into    Kind = "into"   // writes the former values under other names
	Undone  Kind = "undone" // ends the announcement of the mass deletion that begins with the write
)

// joint stands for Restore in a mark with merged keys. So a release that knows no merges takes none of its keys as restored.
const joint Kind = "joint"

// Mark is the mark of a transaction. It is zero for the writes of other clients.
type Mark struct {
	Kind   Kind
	Writes []string // as SLOT.N, in the order of their text
	Run    string   // the id of the run; may be empty

	merged []string // the digests of the keys for which Kind is Merge instead
}

func digest(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8])
}

// Of returns the mark as it applies to one key of its transaction.
func (m Mark) Of(key []byte) Mark {
	if len(m.merged) > 0 && slices.Contains(m.merged, digest(key)) {
		m.Kind = Merge
	}
	return m
}

// JointKey returns the mark of a transaction that merges some keys, and restores the others.
func JointKey(run uint64, tag int32, writes, merged []string) string {
	digests := make([]string, len(merged))
	for i, key := range merged {
		digests[i] = digest([]byte(key))
	}
	return Key(run, tag, joint, writes) + ":" + strings.Join(digests, ",")
}

// Key returns a mark with a hash tag.
func Key(run uint64, tag int32, kind Kind, writes []string) string {
	writes = slices.Compact(slices.Sorted(slices.Values(writes)))
	return fmt.Sprintf("%s%08x{%d}:%s:%s", prefix, uint32(run), tag, kind, strings.Join(writes, ","))
}

// cut returns the kind of the mark of a logged command, and the text behind it. The results alias the arguments.
func cut(args [][]byte) (kind, rest []byte) {
	if len(args) < 2 || !bytes.HasPrefix(args[1], []byte(prefix)) || string(args[0]) != "DISKV.EXEC" {
		return nil, nil
	}
	_, rest, _ = bytes.Cut(args[1], []byte("}:"))
	kind, rest, _ = bytes.Cut(rest, []byte(":"))
	return kind, rest
}

// Restores reports whether a logged command has a mark of the kind Restore. It allocates nothing.
func Restores(args [][]byte) bool {
	kind, _ := cut(args)
	return Kind(kind) == Restore || Kind(kind) == joint
}

// Read returns the mark of a logged command.
func Read(args [][]byte) Mark {
	kind, rest := cut(args)
	if !slices.Contains([]Kind{Restore, Merge, Into, Undone, joint}, Kind(kind)) {
		return Mark{}
	}
	run, _, _ := bytes.Cut(args[1][len(prefix):], []byte("{"))
	m, writes := Mark{Kind: Kind(kind), Run: string(run[:min(len(run), runBytes)])}, string(rest)
	if m.Kind == joint {
		var merged string
		writes, merged, _ = strings.Cut(writes, ":")
		m.Kind = Restore
		m.merged = strings.Split(merged, ",")
	}
	m.Writes = slices.Sorted(strings.SplitSeq(writes, ","))
	return m
}

// Lists reports whether the mark has a kind, and lists the write at SLOT.N.
func (m Mark) Lists(kind Kind, write string) bool {
	_, listed := slices.BinarySearch(m.Writes, write)
	return listed && m.Kind == kind
}
