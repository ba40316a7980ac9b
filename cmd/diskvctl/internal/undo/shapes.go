package undo

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"

	"diskv/cmd/diskvctl/internal/undo/internal/family"
	"diskv/cmd/internal/history"
)

// The log cannot always tell an accident from work. A worker that reads a batch and deletes it sends the same DEL as an operator who
// slips. So the operator corrects a selection by the shape of the writes: their program, their commands and their family of keys.
// The id of a shape depends only on the write, so it means the same in each run.

// shapeID is the checksum by which --skip and --include name a shape.
type shapeID uint32

// deleterBit tells the connections that have only deleted, as a shell loop does, from the rest of their program. So --skip can
// separate them.
const deleterBit shapeID = 1

func (id shapeID) String() string { return fmt.Sprintf("%08x", uint32(id)) }

// IsShape reports whether a text has the form of the id of a shape.
func IsShape(text string) bool {
	id, err := strconv.ParseUint(text, 16, 32)
	return err == nil && shapeID(id).String() == text
}

// shapeOf returns the shape of a write. Hosts and ports do not count, because a program runs on many.
func shapeOf(v *visit) shapeID {
	text := family.Append([]byte(v.User+" "), []byte(v.Client.Name), family.ByNumbers)
	commands := v.commands()
	parts := make([]uint32, len(commands))
	for i, args := range commands {
		parts[i] = commandShape(args)
	}
	slices.Sort(parts)
	id := shapeID(crc32.ChecksumIEEE(fmt.Append(text, slices.Compact(parts)))) &^ deleterBit
	if v.Client.Deleter {
		id |= deleterBit
	}
	return id
}

// hasShape reports whether the write has one of some shapes.
func (v *visit) hasShape(ids []string) bool {
	return len(ids) > 0 && slices.Contains(ids, v.shape.String())
}

// commandShape returns a checksum of a script, or of the name of another command with the family of its first argument.
func commandShape(args [][]byte) uint32 {
	switch {
	case len(args) == 0:
		return 0
	case len(args) == 1:
		return crc32.ChecksumIEEE(bytes.ToUpper(args[0]))
	case isScript(args):
		return crc32.ChecksumIEEE(scriptName(args))
	}
	return crc32.ChecksumIEEE(family.Append(append(bytes.ToUpper(args[0]), ' '), args[1], family.ByNumbers))
}

// scriptName returns what the calls of one script have in common. A library sends the text once, and then its digest.
func scriptName(args [][]byte) []byte {
	const head = 3 // EVAL SCRIPT NUMKEYS
	switch {
	case hasName(args, "EVALSHA"), hasName(args, "FCALL"):
		return bytes.ToLower(args[1])
	case len(args) <= head: // without arguments, its ids are in the text
		return slices.DeleteFunc(bytes.Clone(args[1]), func(b byte) bool { return b >= '0' && b <= '9' })
	}
	return fmt.Appendf(nil, "%x", sha1.Sum(args[1]))
}

// sampledKeys bounds the keys that are examined of one write, and the writes whose keys are examined of one kind.
const sampledKeys = 64

// sample yields the first changes of the write.
func (v *visit) sample(yield func(history.Change) bool) {
	left := sampledKeys
	for c := range v.Changes() {
		if left == 0 || !yield(c) {
			return
		}
		left--
	}
}
