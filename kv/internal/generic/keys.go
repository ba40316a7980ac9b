// Package generic has the commands on keys of any type, which Redis calls generic: DEL, EXPIRE, SCAN, SORT,
// DUMP and their kind. Where the type matters they ask it, so they serve a new type unchanged. They cannot
// reach the store.
package generic

import (
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
)

// Commands are the commands on keys of any type.
var Commands = slices.Concat(keyCommands, dumpCommands, sortCommands)

var keyCommands = command.Group("generic", []command.Entry{
	{Name: "copy", Arity: -3, Flags: command.Write | command.DenyOOM, Keys: command.Keys{First: 1, Last: 2, Step: 1, Use: "RO access, OW update"},
		Run: copyKey, Databases: command.DatabaseOption, Echo: command.AsGiven,
		Syntax: "@source @destination [DB:#destination-db] [REPLACE]",
		Since:  "6.2.0", Complexity: "O(N) where N is the length of the value.", Summary: "Copy a key"},
	{Name: "dbsize", Arity: 1, Flags: command.ReadOnly | command.Fast | command.InKeyspace | command.AllKeys | command.ArityOnly, Run: dbsize,
		Tips:  "request_policy:all_shards response_policy:agg_sum",
		Group: "server", Since: "1.0.0", Complexity: "O(N) where N is the number of keys that have expired and are not yet removed.", Summary: "Return the number of keys in the selected database"},
	{Name: "del", Arity: -2, Flags: command.Write | command.DropsValues | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RM delete"}, Run: del, Idle: command.InAnyForm,
		Syntax: "@key...", Tips: "request_policy:multi_shard response_policy:agg_sum",
		Since: "1.0.0", Complexity: "O(N) where N is the number of keys that will be removed.", Summary: "Delete a key"},
	{Name: "exists", Arity: -2, Flags: command.ReadOnly | command.Fast | command.NoTouch | command.KeysOnly | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RO"},
		Run:    exists,
		Syntax: "@key...", Tips: "request_policy:multi_shard response_policy:agg_sum",
		Since: "1.0.0", Complexity: "O(N) where N is the number of keys to check.", Summary: "Determine if a key exists"},
	{Name: "expire", Arity: -3, Flags: command.Write | command.Fast | command.KeysOnly, Keys: command.OneKey("RW update"), Run: expireKey("EX"), Echo: command.AsExpiry, Idle: command.InAnyForm, Keeps: livesAtLeast(keepingSeconds),
		Syntax: "@key #seconds [NX|([XX] [GT|LT])]", Since: "1.0.0", Complexity: "O(1)", Summary: "Set a key's time to live in seconds"},
	{Name: "expireat", Arity: -3, Flags: command.Write | command.Fast | command.KeysOnly, Keys: command.OneKey("RW update"), Run: expireKey("EXAT"), Echo: command.AsExpiry, Idle: command.InAnyForm,
		Syntax: "@key ^unix-time-seconds [NX|([XX] [GT|LT])]", Since: "1.2.0", Complexity: "O(1)", Summary: "Set the expiration for a key as a UNIX timestamp"},
	{Name: "expiretime", Arity: 2, Flags: command.ReadOnly | command.Fast | command.NoTouch | command.KeysOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: keyTime(1000, false),
		Syntax: "@key", Since: "7.0.0", Complexity: "O(1)", Summary: "Get the expiration Unix timestamp for a key"},
	{Name: "flushall", Arity: -1, Flags: command.Write | command.InKeyspace | command.InDangerous | command.AllKeys,
		Run: flush, Databases: command.AllDatabases, Echo: command.AsGiven,
		Syntax: "[ASYNC|SYNC]", Tips: "request_policy:all_shards response_policy:all_succeeded",
		Group: "server", Since: "1.0.0", Complexity: "O(1)", Summary: "Remove all keys of the group"},
	{Name: "flushdb", Arity: -1, Flags: command.Write | command.InKeyspace | command.InDangerous | command.AllKeys,
		Run: flush, Echo: command.AsGiven,
		Syntax: "[ASYNC|SYNC]", Tips: "request_policy:all_shards response_policy:all_succeeded",
		Group: "server", Since: "1.0.0", Complexity: "O(1)", Summary: "Remove all keys of the selected database"},
	{Name: "keys", Arity: 2, Flags: command.ReadOnly | command.InDangerous | command.AllKeys | command.ArityOnly, Run: keys, Reply: command.ManyValues,
		Syntax: "/pattern", Tips: "request_policy:all_shards nondeterministic_output_order",
		Since: "1.0.0", Complexity: "O(N) where N is the number of keys with the literal prefix of the pattern.", Summary: "Find all keys matching the given pattern"},
	{Name: "move", Arity: -3, Flags: command.Write | command.Fast | command.ArityOnly, Keys: command.OneKey("RW access update"),
		Run: move, Databases: command.DatabaseAfterKey, Echo: asPlainMove, OptionsLevel: release.ReplacingMoves,
		Syntax: "@key #db [REPLACE]", Since: "1.0.0", Complexity: "O(N) where N is the length of the value.", Summary: "Move a key to another database"},
	{Name: "persist", Arity: 2, Flags: command.Write | command.Fast | command.KeysOnly | command.ArityOnly, Keys: command.OneKey("RW update"), Run: persist, Echo: command.AsExpiry, Idle: command.InAnyForm, Keeps: command.InAnyForm,
		Syntax: "@key", Since: "2.2.0", Complexity: "O(1)", Summary: "Remove the expiration from a key"},
	{Name: "pexpire", Arity: -3, Flags: command.Write | command.Fast | command.KeysOnly, Keys: command.OneKey("RW update"), Run: expireKey("PX"), Echo: command.AsExpiry, Idle: command.InAnyForm, Keeps: livesAtLeast(keepingSeconds * 1000),
		Syntax: "@key #milliseconds [NX|([XX] [GT|LT])]", Since: "2.6.0", Complexity: "O(1)", Summary: "Set a key's time to live in milliseconds"},
	{Name: "pexpireat", Arity: -3, Flags: command.Write | command.Fast | command.KeysOnly, Keys: command.OneKey("RW update"), Run: expireKey("PXAT"), Echo: command.AsExpiry, Idle: command.InAnyForm,
		Syntax: "@key ^unix-time-milliseconds [NX|([XX] [GT|LT])]",
		Since:  "2.6.0", Complexity: "O(1)", Summary: "Set the expiration for a key as a UNIX timestamp specified in milliseconds"},
	{Name: "pexpiretime", Arity: 2, Flags: command.ReadOnly | command.Fast | command.NoTouch | command.KeysOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: keyTime(1, false),
		Syntax: "@key", Since: "7.0.0", Complexity: "O(1)", Summary: "Get the expiration Unix timestamp for a key in milliseconds"},
	{Name: "pttl", Arity: 2, Flags: command.ReadOnly | command.Fast | command.NoTouch | command.KeysOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: keyTime(1, true),
		Syntax: "@key", Tips: "nondeterministic_output", Since: "2.6.0", Complexity: "O(1)", Summary: "Get the time to live for a key in milliseconds"},
	{Name: "randomkey", Arity: 1, Flags: command.ReadOnly | command.QueryOnly | command.AllKeys | command.ArityOnly, Run: randomKey, Reply: command.OneValue,
		Tips:  "request_policy:all_shards response_policy:special nondeterministic_output",
		Since: "1.0.0", Complexity: "O(1)", Summary: "Return a random key from the keyspace"},
	{Name: "rename", Arity: 3, Flags: command.Write | command.Pops | command.ArityOnly, Keys: command.Keys{First: 1, Last: 2, Step: 1, Use: "RW access delete, OW update"},
		Run: rename, Echo: command.AsGiven,
		Syntax: "@key @newkey", Since: "1.0.0", Complexity: "O(N) where N is the length of the value.", Summary: "Rename a key"},
	{Name: "renamenx", Arity: 3, Flags: command.Write | command.Fast | command.Pops | command.ArityOnly, Keys: command.Keys{First: 1, Last: 2, Step: 1, Use: "RW access delete, OW insert"},
		Run: rename, Echo: command.AsGiven,
		Syntax: "@key @newkey",
		Since:  "1.0.0", Complexity: "O(N) where N is the length of the value.", Summary: "Rename a key, only if the new key does not exist"},
	{Name: "scan", Arity: -2, Flags: command.ReadOnly | command.QueryOnly | command.KeepsCursors | command.AllKeys, Run: scan, Reply: command.ManyValues,
		Syntax: "#cursor [MATCH:/pattern] [COUNT:#count] [TYPE:type]", Tips: "request_policy:special response_policy:special nondeterministic_output",
		Since: "2.8.0", Complexity: "O(1) for every call. O(N) for a complete iteration, where N is the number of keys.", Summary: "Incrementally iterate the keys space"},
	{Name: "select", Arity: 2, Flags: command.Loading | command.Stale | command.Fast, Run: selectDatabase, Databases: command.SelectsDatabase,
		Syntax: "#index", Group: "connection", Since: "1.0.0", Complexity: "O(1)", Summary: "Change the selected database"},
	{Name: "swapdb", Arity: 3, Flags: command.Write | command.Fast | command.InKeyspace | command.InDangerous | command.ArityOnly,
		Run: swapDatabases, Databases: command.SwapsDatabases, Echo: command.AsGiven,
		Syntax: "#index1 #index2", Group: "server", Since: "4.0.0", Complexity: "O(1)", Summary: "Exchange the keys of two databases"},
	{Name: "touch", Arity: -2, Flags: command.ReadOnly | command.Fast | command.KeysOnly | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RO"}, Run: touch,
		Syntax: "@key...", Tips: "request_policy:multi_shard response_policy:agg_sum",
		Since: "3.2.1", Complexity: "O(N) where N is the number of keys to check.", Summary: "Set the access time of keys, and count them"},
	{Name: "ttl", Arity: 2, Flags: command.ReadOnly | command.Fast | command.NoTouch | command.KeysOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: keyTime(1000, true),
		Syntax: "@key", Tips: "nondeterministic_output", Since: "1.0.0", Complexity: "O(1)", Summary: "Get the time to live for a key in seconds"},
	{Name: "type", Arity: 2, Flags: command.ReadOnly | command.Fast | command.NoTouch | command.KeysOnly | command.ArityOnly, Keys: command.OneKey("RO"), Run: typeOf,
		Syntax: "@key", Since: "1.0.0", Complexity: "O(1)", Summary: "Determine the type stored at key"},
	{Name: "unlink", Arity: -2, Flags: command.Write | command.Fast | command.DropsValues | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RM delete"},
		Run: del, Echo: command.AsGiven, Idle: command.InAnyForm,
		Syntax: "@key...", Tips: "request_policy:multi_shard response_policy:agg_sum",
		Since: "4.0.0", Complexity: "O(N) where N is the number of keys that will be removed.", Summary: "Delete a key"},
	{Name: "diskv.merge", Arity: -3, Flags: command.Write | command.Pops | command.TakesSealed, Keys: command.Keys{First: 1, Last: 2, Step: 1, Use: "RW insert, RW access delete"},
		Run: merge, Level: release.Merges,
		Syntax: "@key @source [LEFT|RIGHT] [LEN:#length]",
		Since:  "0.6.0", Complexity: "O(log(N)) for a list, and for each run of a stream's entries", Summary: "Move the elements of a list or a stream into another one"},
	{Name: "diskv.range", Arity: -3, Flags: command.ReadOnly | command.Ranges, Keys: command.Keys{First: 1, Last: 2, Step: 1, Use: "RO access"},
		Run: rangeKeys, Reply: command.ManyValues,
		Syntax: "@start @end [LIMIT:#count] [REV]",
		Since:  "0.1.0", Complexity: "O(log(N)+M) where N is the number of keys and M the number returned", Summary: "Return an ordered range of keys with one hash tag, and their values"},
	{Name: "diskv.served", Arity: 1, Flags: command.ReadOnly | command.Fast | command.NoScript | command.AnyUser | command.NoData | command.ArityOnly,
		Run: served, Level: release.KeyspaceScope,
		Since: "0.3.0", Complexity: "O(1)", Summary: "Return a bit for each shard that the group serves"},
	{Name: "diskv.slot", Arity: 2, Flags: command.ReadOnly | command.Fast | command.NoTouch | command.KeysOnly | command.ArityOnly, Keys: command.OneKey("RO"), Run: lastChange,
		Syntax: "@key", Since: "0.1.0", Complexity: "O(1)", Summary: "Return the log slot of the last change of a key"},
	{Name: "cluster", Arity: -2, Subcommands: clusterSubcommands,
		Group: "cluster", Since: "3.0.0", Complexity: "Depends on subcommand.", Summary: "A container for cluster commands"},
	{Name: "memory", Arity: -2, Subcommands: memorySubcommands,
		Group: "server", Since: "4.0.0", Complexity: "Depends on subcommand.", Summary: "A container for memory diagnostics commands"},
	{Name: "object", Arity: -2, Subcommands: objectSubcommands,
		Since: "2.2.3", Complexity: "Depends on subcommand.", Summary: "A container for object introspection commands"},
})

// del implements DEL key ..., and UNLINK, which is as quick here.
func del(c *command.Call) {
	n := int64(0)
	for i, key := range c.Args[1:] {
		c.Ahead(1+i, 1)
		if c.Del(key) {
			c.Note(key, keyspace.Deleted)
			n++
		} else {
			c.Note(key, keyspace.Missed)
		}
	}
	c.Out = resp.AppendInt(c.Out, n)
}

// exists implements EXISTS key ... A repeated key counts repeatedly.
func exists(c *command.Call) {
	n := int64(0)
	for i, key := range c.Args[1:] {
		c.Ahead(1+i, 1)
		if _, ok := c.Peek(key); ok {
			n++
		}
	}
	c.Out = resp.AppendInt(c.Out, n)
}

// touch implements TOUCH key ..., which CLIENT NO-TOUCH does not affect.
func touch(c *command.Call) {
	before := c.NoTouch
	c.NoTouch = false
	exists(c)
	c.NoTouch = before
}

// typeOf implements TYPE key.
func typeOf(c *command.Call) {
	name := "none"
	if it, ok := c.Peek(c.Args[1]); ok {
		name = it.Kind().String()
	}
	c.Out = resp.AppendSimple(c.Out, name)
}

// lastChange implements DISKV.SLOT key.
func lastChange(c *command.Call) {
	if c.Env.Sharded() && c.Has(release.NoSlotsInClusters) {
		c.Fail("ERR DISKV.SLOT is not allowed in a sharded cluster, where it would fall when the key moves: take fencing tokens from INCR {key}:token")
		return
	}
	it, found := c.Peek(c.Args[1])
	if !c.Env.Sharded() && !c.MustRetry { // the next run counts
		c.Env.CountClusterRefusal(c, command.SlotOfOneLog, c.Args[1])
	}
	if found {
		c.Out = resp.AppendInt(c.Out, int64(c.DB.LastChange(it)))
	} else {
		c.Out = resp.AppendNull(c.Out)
	}
}
