package handlers

import (
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
)

// transactionHandlers implement MULTI and its related commands with two commands of the
// store. WATCH keeps the tokens of DISKV.WATCH, and EXEC sends all queued commands in
// one DISKV.EXEC. So any member can execute them, and the leader may change in between.
var transactionHandlers = []handler{
	{&kv.Spec{Name: "multi", Arity: 1, Flags: kv.NoMulti | kv.NoScript | kv.Loading | kv.Stale | kv.Fast, Group: "transactions", Since: "1.2.0", Complexity: "O(1)",
		Summary: "Begins a transaction: commands are queued from now on."}, multi},
	{command.Exec, exec},
	{&kv.Spec{Name: "discard", Arity: 1, Flags: kv.Immediate | kv.NoScript | kv.Loading | kv.Stale | kv.Fast, Group: "transactions", Since: "2.0.0",
		Complexity: "O(N), when N is the number of queued commands.", Summary: "Forgets the commands that were queued."}, discard},
	{&kv.Spec{Name: "watch", Arity: -2, Flags: kv.NoMulti | kv.NoScript | kv.Loading | kv.Stale | kv.Fast, FirstKey: 1, LastKey: -1, Step: 1, KeyUse: "RO", Group: "transactions",
		Since: "2.2.0", Complexity: "O(N) where N is the number of watched keys.",
		Syntax: "@key...", Summary: "Has the next EXEC depend on keys."}, watch},
	{&kv.Spec{Name: "unwatch", Arity: 1, Flags: kv.NoScript | kv.Loading | kv.Stale | kv.Fast, Group: "transactions", Since: "2.2.0", Complexity: "O(1)",
		Summary: "Forgets what is watched."}, unwatch},
}

func multi(c *Client, _ [][]byte) {
	c.session.BeginTransaction()
	c.ok()
}

func discard(c *Client, _ [][]byte) {
	if !c.session.Tx.Open {
		c.fail("ERR DISCARD without MULTI")
		return
	}
	c.session.EndTransaction()
	c.ok()
}

func exec(c *Client, args [][]byte) { c.pipeline.Exec(args[1:]) }

// watch implements WATCH key [key ...]. It requests the token at once, because every later change counts.
func watch(c *Client, args [][]byte) {
	keys, refusal := c.session.Unwatched(args[1:])
	if len(keys) == 0 {
		c.okUnless(refusal)
		return
	}
	token := c.pipeline.Ask(append(command.Args("DISKV.WATCH"), keys...))
	if token.Kind != resp.KindBulk {
		c.reply(resp.AppendValue(nil, token))
		return
	}
	c.okUnless(c.session.Watch(keys, token.Str))
}

// unwatch implements UNWATCH. Inside a transaction it has no effect.
func unwatch(c *Client, _ [][]byte) {
	if !c.session.Tx.Open {
		c.session.EndTransaction()
	}
	c.ok()
}
