package handlers

import (
	"diskv/kv"
	"diskv/server/internal/cursors"
	"diskv/server/internal/session"
)

// cursorHandlers has the command by which members pass FT.CURSOR on.
var cursorHandlers = []handler{
	{&kv.Spec{Name: cursors.Command, Arity: 4, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.4.0",
		Complexity: "O(N) where N is the number of rows", Syntax: "#id owner #count",
		Summary: "Reads or deletes a cursor of this member for another member."}, cursorForMember},
}

func cursorForMember(c *Client, args [][]byte) {
	if !c.session.IsMember() {
		c.fail(session.ErrNoMember)
		return
	}
	c.reply(c.member.Cursors.AnswerMember(args))
}
