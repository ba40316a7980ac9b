package handlers

import (
	"strconv"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/server/internal/command"
)

// routeHandlers implement DISKV.ROUTES. IDENTITY is a subcommand, because release 0.1
// then refuses it with another error than Redis does.
var routeHandlers = container(command.Routes, routes,
	subcommand{name: "identity", arity: 2, flags: kv.NoAuth, since: "0.2.0", summary: "Names the group of the member, before a login.", run: identity, usage: []string{
		"(no subcommand)", "    Return the members of each range of shards, the leader first.",
		"IDENTITY", "    Return the cluster id and the place of this member."}},
)

// routes implements DISKV.ROUTES. It includes failed members, because the Go client knows a
// group by its members, and the tools report on each of them.
func routes(c *Client, _ [][]byte) {
	c.reply(c.member.Cluster.Routes().AppendSlots(nil))
}

// identity implements DISKV.ROUTES IDENTITY. It needs no login, so that a client can
// recognise another store before it sends a password. It reveals no address. Only a client that
// knows the groups asks this, so it also selects the keys of one group for the connection.
func identity(c *Client, _ [][]byte) {
	c.session.GroupScope = true
	id := c.member.Node.Dir().Identity()
	fields := []string{
		"cluster_id", id.Cluster.String(),
		"shardmasters_id", c.member.Router.Masters().String(),
		"service", c.member.Router.View().Service.String(),
		"group", strconv.FormatUint(c.member.Options.Group, 10),
		"member", strconv.Itoa(c.member.Options.Index),
		"members", strconv.Itoa(c.member.Router.View().Members.Voters.Size()),
		"feature_level", c.member.Router.View().Level.String(),
	}
	c.reply(resp.AppendStrings(resp.AppendMap(nil, len(fields)/2), fields...))
}
