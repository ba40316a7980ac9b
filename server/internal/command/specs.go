package command

import (
	"diskv/internal/state/feedqueue"
	"diskv/kv"
	"diskv/shard/master"
)

// This file has the commands for which the session or the pipeline has a rule.

// ClusterName is the name of CLUSTER, which the handlers and the store share.
const ClusterName = "cluster"

// Commands of the store.
var (
	Select, _      = kv.Lookup([]byte("select")) // the store executes it only inside a transaction
	Transaction, _ = kv.Lookup([]byte("diskv.exec"))
	Watch, _       = kv.Lookup([]byte("diskv.watch"))
	Users, _       = kv.Lookup([]byte("diskv.acl"))
)

var (
	settingsSpec, _    = kv.Lookup([]byte("diskv.settings"))
	feedSpec, _        = kv.Lookup([]byte("diskv.feed"))
	messagesSpec, _    = kv.Lookup([]byte(feedqueue.Command))
	evictSpec, _       = kv.Lookup([]byte("diskv.evict"))
	followSpec, _      = kv.Lookup([]byte("diskv.follow"))
	sourceLoginSpec, _ = kv.Lookup([]byte("diskv.sourcelogin"))
	switchoverSpec, _  = kv.Lookup([]byte("diskv.switchover"))
)

// databaseSpec is a wrapper that needs the permission for SELECT.
var databaseSpec, _ = kv.Lookup([]byte("diskv.db"))

// Conditions is the command of the store that gets the arguments of EXEC.
var Conditions, _ = kv.Lookup([]byte("diskv.if"))

// Exec describes EXEC. The flags of Conditions let it find its keys.
var Exec = &kv.Spec{Name: "exec", Arity: -1, Flags: Conditions.Flags&^(kv.ReadOnly|kv.AnyUser|kv.NoMulti) | kv.Immediate | kv.Loading | kv.Stale,
	KeyUse: Conditions.KeyUse, Syntax: "[" + Conditions.Syntax + "]", Group: "transactions", Since: "1.2.0",
	Complexity: "Depends on the commands.", Summary: "Executes the commands that were queued, in one go, if all conditions hold."}

// Client describes CLIENT. The handlers add its subcommands.
var Client = &kv.Spec{Name: "client", Arity: -2, Flags: kv.NoScript | kv.Loading | kv.Stale, Group: "connection", Since: "2.4.0",
	Complexity: "O(N) where N is the number of connections, for those that look at others; else O(1)", Summary: "Describes and controls connections."}

// Migrate describes MIGRATE.
var Migrate = &kv.Spec{Name: "migrate", Arity: -6, Flags: kv.Migrates | kv.NoScript | kv.NoMulti, FirstKey: 3, LastKey: 3, Step: 1, KeyUse: "RW access delete",
	Group: "generic", Since: "2.6.0", Complexity: "That of DUMP, RESTORE and DEL for each key.",
	Syntax: `host #port (@key|"") #destination-db #timeout [COPY] [REPLACE] [AUTH:auth|AUTH2:(username password)] [KEYS:@keys...]`, Tips: "nondeterministic_output",
	Summary: "Moves or copies keys to another server."}

// Report describes DISKV.REPORT.
var Report = &kv.Spec{Name: "diskv.report", Arity: 2, Flags: kv.Admin | kv.Loading | kv.Stale | kv.NoMulti | kv.NoScript, Group: "diskv", Since: "0.1.0",
	Complexity: "O(N) where N is the number of clients",
	Syntax:     "topic", Summary: "Describes this member for the status page of another one."}

// Routes describes DISKV.ROUTES. The handlers add its subcommands.
var Routes = &kv.Spec{Name: "diskv.routes", Arity: -1, Flags: kv.AnyUser | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0",
	Complexity: "O(N) where N is the number of members", Summary: "Answers like CLUSTER SLOTS, also in a plain group."}

// Shards describes DISKV.SHARDS.
var Shards = &kv.Spec{
	Name: master.Name, Arity: -2, Flags: kv.Write | kv.Admin | kv.NoMulti, Group: "diskv", Since: "0.2.0",
	Complexity: "O(N) where N is the number of shards.", Summary: "Says which group owns which shard, and changes it",
	Subcommands: []*kv.Spec{
		{Name: "join", Arity: -4, Flags: kv.Write | kv.Admin, Group: "diskv", Since: "0.2.0", Complexity: "O(N)",
			Syntax: "#group address... [IF:#config]", Summary: "A group joins, or has new addresses"},
		{Name: "leave", Arity: -3, Flags: kv.Write | kv.Admin, Group: "diskv", Since: "0.2.0", Complexity: "O(N)",
			Syntax: "#group [IF:#config]", Summary: "A group leaves; its shards go to the others"},
		{Name: "move", Arity: -4, Flags: kv.Write | kv.Admin, Group: "diskv", Since: "0.2.0", Complexity: "O(N)",
			Syntax: "shards #group [IF:#config]", Summary: "Shards go to a group"},
		{Name: "balance", Arity: -2, Flags: kv.Write | kv.Admin, Group: "diskv", Since: "0.2.0", Complexity: "O(N)",
			Syntax: "[IF:#config]", Summary: "Evens out how many shards the groups own"},
		{Name: "forfeit", Arity: -3, Flags: kv.Write | kv.Admin, Group: "diskv", Since: "0.2.0", Complexity: "O(N)",
			Syntax: "#group [IF:#config]", Summary: "Gives up a group that is gone for good, and its data"},
		{Name: "readdress", Arity: -5, Flags: kv.Write | kv.Admin, Group: "diskv", Since: "0.6.0", Complexity: "O(N)",
			Syntax: "#group #incarnation address...", Summary: "A leaving group has new addresses"},
		{Name: "standing", Arity: -3, Flags: kv.ReadOnly, Group: "diskv", Since: "0.2.0", Complexity: "O(1)",
			Syntax: "#group [#incarnation]", Summary: "Says what the shardmasters know of a group"},
		{Name: "query", Arity: -2, Flags: kv.ReadOnly | kv.Stale, Group: "diskv", Since: "0.2.0", Complexity: "O(N)",
			Syntax: "[#config]", Summary: "Returns a config, encoded"},
		{Name: "groups", Arity: 2, Flags: kv.ReadOnly, Group: "diskv", Since: "0.2.0", Complexity: "O(N)", Summary: "Says how far the groups are with the configs"},
	},
}

// Top is DISKV.TOP.
var Top = &kv.Spec{Name: "diskv.top", Arity: -1, Flags: kv.Admin | kv.Loading | kv.Stale | kv.NoMulti | kv.NoScript, Group: "diskv", Since: "0.7.0",
	Complexity: "O(N) where N is the number of clients",
	Syntax:     "[KEYS|LIST:(#db key)]", Summary: "Returns the busiest programs and keys as JSON. KEYS adds the largest prefixes and queues, and LIST describes one list."}
