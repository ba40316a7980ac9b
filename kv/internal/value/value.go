// Package value says what a type of value is, and has the code that several types share.
//
// If the code around the commands branched on types, a new type would have to find every branch, and a
// forgotten one would dump it as something else. So that code asks a [Type], and the compiler names what
// a new one lacks. A new type needs a package below kv/internal/types, its line in the list there, and
// its row in package datatype. kv/internal/types/toy_test.go is a complete example. The tests beside it
// ask for one command that creates such a value, and check that package and row agree.
//
// Two things need more than that. A command can block only on a list, a sorted set or a stream. And a type
// that not every Redis has needs its [rdb.FeatureOfType], or the feed and a full copy send it to any replica.
package value

import (
	"iter"

	"diskv/internal/data/seq"
	"diskv/internal/redis/rdb"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/effect"
	"diskv/kv/internal/keyspace"
)

// Type is everything that the store asks of a type of value.
//
// A string is bytes. Every other value is a [seq.Seq] of entries, to which its type gives a meaning.
// So images, migration, undo, COPY and the account of memory need no type at all.
type Type interface {
	// Commands returns the commands on the type. The store asks once.
	Commands() []*command.Spec

	// Check returns the first violation of the invariants on which the commands rely. A value that
	// comes from another group or from a disk is checked before anything else reads it.
	Check(Part) error

	// Dump returns the kind of an item in the format of Redis, and the function that encodes its value.
	// That may run twice, first to measure. It spends its work from the call, and may stop with it.
	// The bytes must not depend on the call's level, because the feed and files use [command.Offline].
	Dump(c *command.Call, it keyspace.Item, d rdb.Dialect) (rdb.Kind, func(*rdb.Writer))

	// Restore returns the item for a decoded payload without storing it, or an error reply. It trusts
	// nothing but the promises of [rdb.Value]. Large payloads of Redis' own collections go to [InParts].
	Restore(c *command.Call, key []byte, v rdb.Value, expiry int64) (it keyspace.Item, refusal string)

	// Diff records the commands for replicas that turn the old value, which is absent or of this type, into the
	// next one. The recorder takes care of the expiry. For an existing key, Diff may record nothing and return
	// false. The recorder then deletes the key, and asks again.
	Diff(*effect.Change) bool

	// Elements yields the words of each element of checked entries, for tools that show a value.
	Elements(entries *seq.Seq) iter.Seq[[][]byte]

	// Encoding returns the reply of OBJECT ENCODING.
	Encoding(it keyspace.Item, by EncodingRules) string
}

// Digester is a [Type] that can keep equal values in different entries. DEBUG DIGEST takes the entries of
// other types as they are.
type Digester interface {
	// Digest passes bytes that depend only on the value to one of two functions.
	Digest(entries *seq.Seq, inOrder, inAnyOrder func([]byte))
}

// Defaults has the methods of a [Type] that are right for any entries. A new type embeds it, and replaces
// Diff as soon as its values are large and its edits small.
type Defaults struct{}

// Diff sends the whole value with RESTORE after each change.
func (Defaults) Diff(c *effect.Change) bool {
	if !c.Creates() {
		return false
	}
	c.PayRestore()
	c.Restore(c.Dialect())
	return true
}

// Elements yields the key and the value of each entry.
func (Defaults) Elements(entries *seq.Seq) iter.Seq[[][]byte] {
	return Words(entries, 0, func(e seq.Entry) [][]byte { return [][]byte{e.Key, e.Value} })
}

// Encoding answers as Redis does for the types of modules.
func (Defaults) Encoding(keyspace.Item, EncodingRules) string { return "raw" }

// Words is [Type.Elements] for a type with one element in each entry from an index on.
func Words(entries *seq.Seq, from int, of func(seq.Entry) [][]byte) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		for _, e := range entries.Forward(from, entries.Len()) {
			if !yield(of(e)) {
				return
			}
		}
	}
}

// EncodingRules decide on the encoding that Valkey 9.1, or before [release.ValkeyEncodings] Redis 7.0,
// would choose when it loads a value. diskv only reports that name.
type EncodingRules struct {
	*command.Settings
	Level  release.Level
	Logged bool // the name must follow from the state alone
}

// MaxCompact bounds the entries that OBJECT ENCODING reads. A longer collection never counts
// as compact, whatever the settings.
const MaxCompact = 1 << 16

// AllCompact reports whether n is within a limit, and the first n entries fit.
func AllCompact(entries seq.Seq, n int, limit int64, fits func(seq.Entry) bool) bool {
	if int64(n) > min(limit, MaxCompact) {
		return false
	}
	for _, e := range entries.Forward(0, n) {
		if !fits(e) {
			return false
		}
	}
	return true
}

// Merger is a [Type] for which DISKV.MERGE works.
type Merger interface {
	// Length returns the number of elements.
	Length(*draft.Collection) int
	// Merge adds the elements of from to those of to, and saves to. left names the end, if the type has ends. If elements
	// are left for another call, it returns their number, and from has only these.
	Merge(to, from *draft.Collection, left bool) (rest int)
}
