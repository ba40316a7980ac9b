package generic

import (
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/types"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// objectSubcommands are the subcommands of OBJECT.
var objectSubcommands = command.Group("generic", []command.Entry{
	{Name: "encoding", Arity: 3, Flags: command.ReadOnly | command.NoView | command.NoTouch, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO"}, Run: objectEncoding,
		Syntax: "@key", Tips: "nondeterministic_output", Since: "2.2.3", Complexity: "O(1)", Summary: "Inspect the internal encoding of a Redis object"},
	{Name: "freq", Arity: 3, Flags: command.ReadOnly | command.NoView | command.NoTouch | command.KeysOnly, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO"}, Run: objectUse,
		Syntax: "@key", Tips: "nondeterministic_output",
		Since: "4.0.0", Complexity: "O(1)", Summary: "Get the logarithmic access frequency counter of a Redis object"},
	{Name: "help", Arity: 2, Flags: command.ReadOnly | command.NoView | command.Loading | command.Stale, Run: objectHelp,
		Since: "6.2.0", Complexity: "O(1)", Summary: "Show helpful text about the different subcommands"},
	{Name: "idletime", Arity: 3, Flags: command.ReadOnly | command.NoView | command.NoTouch | command.KeysOnly, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO"}, Run: objectUse,
		Syntax: "@key", Tips: "nondeterministic_output", Since: "2.2.3", Complexity: "O(1)", Summary: "Get the time since a Redis object was last accessed"},
	{Name: "refcount", Arity: 3, Flags: command.ReadOnly | command.NoView | command.NoTouch, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO"}, Run: objectRefCount,
		Syntax: "@key", Tips: "nondeterministic_output", Since: "2.2.3", Complexity: "O(1)", Summary: "Get the number of references to the value of the key"},
})

// describeObject calls say with the item of a key, or replies with null if the key is
// absent.
func describeObject(c *command.Call, say func(it keyspace.Item)) {
	if c.Checking() {
		return
	}
	it, found := c.Peek(c.Args[2])
	if found && command.LoadsValues(c.Spec, c.Args) {
		it, found = c.Load(it)
	}
	if !found {
		c.Out = resp.AppendNull(c.Out)
		return
	}
	say(it)
}

// objectEncoding implements OBJECT ENCODING key.
func objectEncoding(c *command.Call) {
	describeObject(c, func(it keyspace.Item) {
		if c.Spend(2 * work.Step * min(it.Count(), value.MaxCompact)) {
			c.Out = resp.AppendBulkString(c.Out, types.Of(it.Kind()).Encoding(it, value.EncodingRules{Settings: c.Settings, Level: c.Level, Logged: c.Logged}))
		}
	})
}

// objectUse implements OBJECT IDLETIME and OBJECT FREQ key. In the log both return 0.
func objectUse(c *command.Call) {
	describeObject(c, func(it keyspace.Item) {
		idle, frequency := c.Env.Use(c, it)
		switch freq := c.Spec.Name == "freq"; {
		case freq && !c.Settings.Policy.LFU():
			c.Fail(command.ErrNoLFU)
		case c.Logged:
			c.Number(0)
		case freq:
			c.Out = resp.AppendInt(c.Out, frequency)
		default:
			c.Out = resp.AppendInt(c.Out, idle)
		}
	})
}

// objectRefCount implements OBJECT REFCOUNT key.
func objectRefCount(c *command.Call) {
	describeObject(c, func(it keyspace.Item) {
		if !c.Has(release.ValkeyEncodings) {
			c.Out = resp.AppendInt(c.Out, sharedReferences(it))
			return
		}
		c.Out = resp.AppendInt(c.Out, 1)
	})
}

// objectHelp implements OBJECT HELP.
var objectHelp = command.Help("OBJECT",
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
var memorySubcommands = command.Group("server", []command.Entry{
	{Name: "usage", Arity: -3, Flags: command.ReadOnly | command.NoTouch | command.KeysOnly, Keys: command.Keys{First: 2, Last: 2, Step: 1, Use: "RO"}, Run: memoryUsage,
		Syntax: "@key [SAMPLES:#count]", Since: "4.0.0", Complexity: "O(1)", Summary: "Estimate the memory usage of a key"},
})

// memoryUsage implements MEMORY USAGE key [SAMPLES n].
func memoryUsage(c *command.Call) {
	p := value.OptionsFrom(c, 3)
	for p.More() {
		if p.Takes("SAMPLES", 1) {
			p.IntegerFrom(0, command.ErrSyntax)
		} else {
			p.Fail(command.ErrSyntax)
		}
	}
	if p.OK() {
		describeObject(c, func(it keyspace.Item) { c.Out = resp.AppendInt(c.Out, it.Memory()) })
	}
}
