package str

import (
	"fmt"

	"github.com/zeebo/xxh3"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// condition compares a string with an argument: IFEQ, IFNE, IFDEQ or IFDNE.
type condition struct {
	given    bool
	negated  bool // it holds if both differ, and for an absent key
	byDigest bool
}

// conditionNamed returns the condition of a word, or the zero condition.
func conditionNamed(c *command.Call, word []byte) condition {
	switch {
	case command.Is(word, "IFEQ"):
		return condition{given: true}
	case command.Is(word, "IFNE") && c.Uses(release.ValueConditions):
		return condition{given: true, negated: true}
	case command.Is(word, "IFDEQ") && c.Uses(release.ValueConditions):
		return condition{given: true, byDigest: true}
	case command.Is(word, "IFDNE") && c.Uses(release.ValueConditions):
		return condition{given: true, negated: true, byDigest: true}
	}
	return condition{}
}

// digestLength is the number of hexadecimal digits in a digest.
const digestLength = 16

// accepts reports whether an argument suits the condition. If not, it fails the call.
func (k condition) accepts(c *command.Call, argument []byte) bool {
	if k.byDigest && len(argument) != digestLength {
		c.Fail(fmt.Sprintf("ERR must be exactly %d hexadecimal characters", digestLength))
		return false
	}
	return true
}

// holds applies the condition to an existing string.
func (k condition) holds(c *command.Call, it keyspace.Item, argument []byte) bool {
	if k.byDigest {
		return command.Is(argument, fmt.Sprintf("%016X", digestOf(c, it))) != k.negated
	}
	return c.Equals(it, argument) != k.negated
}

// digestOf returns the XXH3 of a string.
func digestOf(c *command.Call, it keyspace.Item) uint64 {
	if !it.Paged() {
		c.Spend(len(it.Flat()) / c.Prices().Scanned)
		return xxh3.Hash(it.Flat())
	}
	h := xxh3.New()
	scanBits(c, it, 0, 8*int64(it.ValueLen()), func(_ int64, part []byte) bool {
		_, _ = h.Write(part) // it never fails
		return true
	})
	return h.Sum64()
}

// digest implements DIGEST key.
func digest(c *command.Call) {
	if it, found := c.GetString(c.Args[1]); found {
		c.Texts(fmt.Sprintf("%016x", digestOf(c, it)))
	} else {
		c.Null()
	}
}

// delIfEqual implements DELIFEQ key value.
func delIfEqual(c *command.Call) {
	old, found := c.GetString(c.Args[1])
	deleted := false
	if found && c.Equals(old, c.Args[2]) {
		deleted = c.Del(c.Args[1])
	}
	c.Yes(deleted)
}

// delEx implements DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]. As in Redis,
// an absent key hides a wrong condition.
func delEx(c *command.Call) {
	if len(c.Args) != 2 && len(c.Args) != 4 {
		c.Fail(command.WrongArguments(c.Spec.Name))
		return
	}
	if c.Checking() {
		return
	}
	key := c.Args[1]
	if len(c.Args) == 2 {
		c.Yes(c.Del(key))
		return
	}
	it, found := c.Get(key)
	switch k := conditionNamed(c, c.Args[2]); {
	case !found:
		c.Yes(false)
	case it.Kind() != keyspace.TypeString:
		c.Fail("ERR Key should be of string type if conditions are specified")
	case !k.given:
		c.Fail("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
	case k.accepts(c, c.Args[3]):
		deleted := false
		if k.holds(c, it, c.Args[3]) {
			deleted = c.Del(key)
		}
		c.Yes(deleted)
	}
}
