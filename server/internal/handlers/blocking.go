package handlers

import (
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
)

var blockingHandlers = []handler{
	{&kv.Spec{Name: "diskv.block", Arity: 3, Flags: kv.Admin | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Syntax: "#milliseconds #ticket", Summary: "Lets the next forwarded command wait."}, blockNext},
}

// blockNext implements DISKV.BLOCK timeout ticket; see [route.Blocking].
func blockNext(c *Client, args [][]byte) {
	timeout, _ := resp.ParseInt(args[1])
	ticket, ok := resp.ParseInt(args[2])
	if !c.session.Forwarded || timeout <= 0 || !ok {
		c.fail("ERR DISKV.BLOCK needs the connection of a member, a timeout and a ticket")
		return
	}
	c.pipeline.BlockNext(timeout, ticket)
	c.ok()
}

// clientUnblock implements CLIENT UNBLOCK id [TIMEOUT | ERROR]. It answers 0 if a pop was
// under way and has succeeded.
func clientUnblock(c *Client, args [][]byte) {
	withError := false
	switch {
	case len(args) > 4:
		c.fail("ERR unknown subcommand or wrong number of arguments for '" + string(args[1]) + "'. Try CLIENT HELP.")
		return
	case len(args) == 3 || strings.EqualFold(string(args[3]), "TIMEOUT"):
	case strings.EqualFold(string(args[3]), "ERROR"):
		withError = true
	default:
		c.fail("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		return
	}
	id, ok := resp.ParseInt(args[2])
	if !ok {
		c.fail("ERR value is not an integer or out of range")
		return
	}
	unblocked := false
	if other := c.member.addressed(id); other != nil {
		unblocked = other.pipeline.Unblock(withError)
	}
	c.integer(int64(boolInt(unblocked)))
}

// clientPause implements CLIENT PAUSE timeout [WRITE | ALL]. As in Redis, it never shortens
// or narrows a pause. Commands that are under way still finish.
func clientPause(c *Client, args [][]byte) {
	mode := "ALL"
	if len(args) > 3 {
		mode = strings.ToUpper(string(args[3]))
	}
	if len(args) > 4 || mode != "ALL" && mode != "WRITE" {
		c.fail("ERR CLIENT PAUSE mode must be WRITE or ALL")
		return
	}
	timeout, ok := parseMillis(c, args[2])
	if !ok {
		return
	}
	wide := c.session.MayAskGroup() && c.member.speaksForGroup()
	if wide {
		c.member.Router.AskGroup(delegated(c, args))
	}
	c.member.Pipelines.Pause(timeout, mode == "ALL", wide)
	c.ok()
}

// clientUnpause implements CLIENT UNPAUSE. A deposed leader still ends the pause that it has
// passed on.
func clientUnpause(c *Client, args [][]byte) {
	wide := c.member.Pipelines.Unpause()
	if c.session.MayAskGroup() && (c.member.speaksForGroup() || wide) {
		c.member.Router.TellGroup(delegated(c, args))
	}
	c.ok()
}
