package aof

import (
	"bytes"
	"hash/maphash"
	"slices"

	"diskv/kv"
)

// keySet holds names of keys, whatever their database. It may claim names that nobody has added,
// which costs only time.
type keySet []uint64

const keySetBits = 1 << 27

var seed = maphash.MakeSeed()

func (s keySet) add(key []byte) {
	bit := maphash.Bytes(seed, key) % keySetBits
	s[bit/64] |= 1 << (bit % 64)
}

func (s keySet) has(key []byte) bool {
	bit := maphash.Bytes(seed, key) % keySetBits
	return s[bit/64]&(1<<(bit%64)) != 0
}

// reach is the data that a command may use.
type reach int

const (
	ownKeys   reach = iota // its keys, together
	eachKey                // its keys, each by itself
	libraries              // no keys
	allKeys                // every key by itself, like FLUSHALL
	anyKeys                // keys that it does not name, like a script
)

// reaches has the commands that use more or less than their keys together.
var reaches = map[string]reach{
	"del": eachKey, "unlink": eachKey, "mset": eachKey, "msetnx": eachKey, // a file has only those that succeeded
	"function": libraries, "script": libraries,
	"flushall": allKeys, "flushdb": allKeys, "swapdb": allKeys,
	"eval": anyKeys, "evalsha": anyKeys, "fcall": anyKeys,
}

// classify returns the reach and the keys of a command. For one that diskv lacks it guesses that
// the first argument is a key, as it is for modules.
func classify(args [][]byte) (reach, [][]byte) {
	if _, drops := droppedSlots(args); drops || isSlotSync(args) {
		return allKeys, nil
	}
	named, known := kv.Lookup(args[0])
	if !known {
		return ownKeys, args[1:min(2, len(args))]
	}
	spec, known := kv.Find(args) // a subcommand has its own keys
	if !known {
		return ownKeys, nil
	}
	if n := len(args); n < max(spec.Arity, -spec.Arity) || spec.Arity > 0 && n != spec.Arity {
		return ownKeys, nil // the sandbox refuses it
	}
	if spec.Name == "sort" && slices.ContainsFunc(args[2:], func(arg []byte) bool { return bytes.ContainsRune(arg, '*') }) {
		return anyKeys, nil
	}
	if spec.Name == "ft._dropifx" || spec.Name == "ft._dropindexifx" && len(args) > 2 { // the keys may go with the index
		return anyKeys, nil
	}
	return reaches[named.Name], spec.Keys(args)
}

// plan says which keys need a sandbox, and which must share one.
type plan struct {
	named, linked keySet
	reach         reach // the widest one
}

func newPlan() *plan {
	return &plan{named: make(keySet, keySetBits/64), linked: make(keySet, keySetBits/64)}
}

func (p *plan) add(args [][]byte) {
	reach, keys := classify(args)
	p.reach = max(p.reach, reach)
	for _, key := range keys {
		p.named.add(key)
		if reach == ownKeys && len(keys) > 1 {
			p.linked.add(key)
		}
	}
}

// changes reports whether a command may change a key of the base.
func (p *plan) changes(key []byte) bool { return p.reach >= allKeys || p.named.has(key) }

// partition returns the one of n sandboxes that has a key. The first one has all linked keys.
func (p *plan) partition(key []byte, n int) int {
	if n == 1 || p.linked.has(key) {
		return 0
	}
	return int(maphash.Bytes(seed, key) / keySetBits % uint64(n))
}
