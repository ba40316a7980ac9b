package kv

import "diskv/internal/resp"

// objectSubcommands are the subcommands of OBJECT.
var objectSubcommands = []*Spec{
	{"encoding", 3, ReadOnly | noTouch, 2, 2, 1, "RO", short, "generic", "2.2.3", "O(1)", "Inspect the internal encoding of a Redis object", nil, objectEncoding},
	{"freq", 3, ReadOnly | noTouch, 2, 2, 1, "RO", short, "generic", "4.0.0", "O(1)", "Get the logarithmic access frequency counter of a Redis object", nil, objectUse},
	{"help", 2, ReadOnly | Loading | Stale, 0, 0, 0, "", short, "generic", "6.2.0", "O(1)", "Show helpful text about the different subcommands", nil, objectHelp},
	{"idletime", 3, ReadOnly | noTouch, 2, 2, 1, "RO", short, "generic", "2.2.3", "O(1)", "Get the time since a Redis object was last accessed", nil, objectUse},
	{"refcount", 3, ReadOnly | noTouch, 2, 2, 1, "RO", short, "generic", "2.2.3", "O(1)", "Get the number of references to the value of the key", nil, objectRefCount},
}

// How Redis keeps values: short strings beside their header, and each number
// below sharedNumbers once for all keys.
const (
	embeddedString  = 44 // bytes
	sharedNumbers   = 10_000
	sharedReference = 1<<31 - 1 // reference count of a shared number
)

// object calls say with the item of a key, or replies with null if the key is
// absent.
func (c *call) object(say func(it item)) {
	if c.checking() {
		return
	}
	it, found := c.get(c.args[2])
	if !found {
		c.out = resp.AppendNull(c.out)
		return
	}
	say(it)
}

// objectRefCount implements OBJECT REFCOUNT key.
func objectRefCount(c *call) {
	c.object(func(it item) {
		count := int64(1)
		if n, number := resp.ParseInt(it.flat()); it.kind() == TypeString && number && n >= 0 && n < sharedNumbers {
			count = sharedReference
		}
		c.out = resp.AppendInt(c.out, count)
	})
}

// objectHelp implements OBJECT HELP.
var objectHelp = help("OBJECT",
	"ENCODING <key>",
	"    Return the kind of internal representation used in order to store the value",
	"    associated with a <key>.",
	"FREQ <key>",
	"    Return the access frequency index of the <key>. The returned integer is",
	"    proportional to the logarithm of the recent access frequency of the key.",
	"IDLETIME <key>",
	"    Return the idle time of the <key>, that is the approximated number of",
	"    seconds elapsed since the last access to the key.",
	"REFCOUNT <key>",
	"    Return the number of references of the value associated with the specified",
	"    <key>.",
)

// memorySubcommands are the subcommands of MEMORY that need the state. The
// server has the others.
var memorySubcommands = []*Spec{
	{"usage", -3, ReadOnly | noTouch, 2, 2, 1, "RO", short, "server", "4.0.0", "O(1)", "Estimate the memory usage of a key", nil, memoryUsage},
}

// Memory of a key besides its bytes. An item has a head of 12 bytes, takes up to 19 in its
// tree, and is rounded up by the allocator. An expiry takes 8 bytes and an index entry.
const (
	itemMemory     = 40
	deadlineMemory = 40
)

// memoryUsage implements MEMORY USAGE key [SAMPLES n].
func memoryUsage(c *call) {
	for i := 3; i < len(c.args); i += 2 {
		if !is(c.args[i], "SAMPLES") || i+1 == len(c.args) {
			c.fail(errSyntax)
			return
		}
		n, ok := c.integer(i + 1)
		if !ok {
			return
		}
		if n < 0 {
			c.fail(errSyntax)
			return
		}
	}
	c.object(func(it item) {
		n := itemMemory + it.length()
		if it.expiry() != 0 {
			n += deadlineMemory
		}
		c.out = resp.AppendInt(c.out, int64(n))
	})
}
