package handlers

import (
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
)

// authCommand implements AUTH [username] password.
func authCommand(c *Client, args [][]byte) {
	if len(args) > 3 {
		c.fail(errSyntax)
		return
	}
	c.okUnless(c.session.LogIn(args[0], args[1:]))
}

// CloseRevoked closes the connections that have lost their user or a subscribed channel.
func (m *Member) CloseRevoked() {
	for _, c := range m.clients.all() {
		c.session.CloseIfRevoked()
	}
}

// editUsers sends an edit through the log, and waits until it holds at this member and in the cluster. The
// reply is an error, or the number of deleted users. The words must have no password.
func editUsers(c *Client, purpose kv.Purpose, args [][]byte) resp.Value {
	refusal := c.member.Users.AwaitCluster()
	if refusal == "" {
		refusal = c.member.Users.CheckEdit(args)
	}
	if c.member.Options.Shardmaster() {
		refusal = "ERR a shardmaster has only the default user, with the password of its cluster: send the command to a member of any group"
	}
	if refusal != "" {
		return command.ErrorValue(refusal)
	}
	before := c.member.Users.Roster().Users
	endEdit := c.session.BeginEdit()
	defer endEdit()
	reply := c.pipeline.AskLeader(purpose, append(command.Args(command.Users.Name), args...))
	if len(reply.Elems) == 2 {
		c.member.Users.AwaitVersion(reply.Elems[0].Int)
		c.member.CloseRevoked()
		reply = reply.Elems[1]
		if failure := c.member.Users.Spread(before, args); failure != "" {
			reply = command.ErrorValue(failure)
		}
	}
	return reply
}

// usersVersion implements DISKV.USERS. It returns the number of edits of the leader's users.
func usersVersion(c *Client, _ [][]byte) {
	if c.session.IsMember() {
		c.session.ShowAsMember()
	}
	if version, leading := c.member.Users.Version(); leading {
		c.integer(int64(version))
	} else {
		c.fail("TRYAGAIN this member does not lead")
	}
}
