package undo

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"slices"
	"strconv"

	"diskv/cmd/diskvctl/internal/undo/internal/family"
	"diskv/cmd/internal/history"
)

// The log cannot always tell an accident from work. A worker that reads a batch and deletes it sends the same DEL as an operator who
// slips, and a cleanup can look like an acknowledgement. Each rule for one library fails for the next one. So the plan says what it
// has guessed, and lets the operator correct that by the shape of the writes: their program, their commands and their family of keys.
//
// A shape is routine if it also occurs outside the selection, changes a key a second time, or recurs after others have created keys
// of its family. A wrong loop over keys does none of that. One over the elements of a key looks like a series of acknowledgements.
//
// Invariants:
//  1. The id of a shape depends only on the write, so it means the same in each run.
//  2. Routine decides nothing. It only makes a risk. See guesses.go.

// shapeID is the checksum by which --skip and --include name a shape.
type shapeID uint32

// deleterBit tells the connections that have only deleted, as a shell loop does, from the rest of their program. So --skip can
// separate them. It means nothing for routine, because a worker may begin with a deletion too.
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

// sampledKeys bounds the keys that are examined of one write, and those that are remembered of one shape.
const sampledKeys = 64

// routines finds the shapes that are routine, during the first reading.
type routines struct {
	routine map[shapeID]bool
	courses map[shapeID]*course // of the shapes within the selection
	created map[uint64]creation // the last one, by the hash of a family
	writes  int                 // so far
}

// course is what the writes of a shape have done so far.
type course struct {
	last int      // the number of the last one
	keys []uint64 // hashes of the first keys that they have changed
}

// creation is a write that has created a key.
type creation struct {
	write int // its number
	shape shapeID
}

func newRoutines() routines {
	return routines{routine: map[shapeID]bool{}, courses: map[shapeID]*course{}, created: map[uint64]creation{}}
}

func (r *routines) has(id shapeID) bool { return r.routine[id&^deleterBit] }

// observe records a write of a client.
func (r *routines) observe(v *visit) {
	if !v.selected {
		r.routine[v.shape&^deleterBit] = true
		return
	}
	r.follow(v)
}

// follow records whether a write repeats the earlier ones of its shape.
func (r *routines) follow(v *visit) {
	id := v.shape &^ deleterBit
	r.writes++
	so := r.courses[id]
	if so == nil {
		so = &course{last: r.writes}
		r.courses[id] = so
	}
	var scratch [family.NameBytes]byte
	for c := range v.sample {
		key := maphash.Bytes(contentSeed, c.Key) + uint64(c.DB)
		kin := maphash.Bytes(contentSeed, family.Append(scratch[:0], c.Key, family.ByNumbers))
		refill := r.created[kin]
		if slices.Contains(so.keys, key) || refill.write > so.last && refill.shape != id {
			r.routine[id] = true
		}
		if len(so.keys) < sampledKeys {
			so.keys = append(so.keys, key)
		}
		if !c.Before.Exists() {
			r.created[kin] = creation{r.writes, id}
		}
	}
	so.last = r.writes
}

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
