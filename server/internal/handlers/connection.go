package handlers

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/session"
)

// connectionHandlers are the commands about their own connection.
var connectionHandlers = []handler{
	{&kv.Spec{Name: "ping", Arity: -1, Flags: kv.WhileSubscribed | kv.Fast, Group: "connection", Since: "1.0.0", Complexity: "O(1)",
		Syntax: "[message]", Tips: "request_policy:all_shards response_policy:all_succeeded",
		Summary: "Returns the server's liveliness response."}, ping},
	{&kv.Spec{Name: "echo", Arity: 2, Flags: kv.Loading | kv.Stale | kv.Fast, Group: "connection", Since: "1.0.0", Complexity: "O(1)",
		Syntax: "message", Summary: "Returns the given string."}, echo},
	{&kv.Spec{Name: "quit", Arity: -1, Flags: kv.WhileSubscribed | kv.Immediate | kv.NoScript | kv.Loading | kv.Stale | kv.Fast | kv.NoAuth, Group: "connection", Since: "1.0.0", Complexity: "O(1)",
		Summary: "Closes the connection."}, quit},
	{&kv.Spec{Name: "auth", Arity: -2, Flags: kv.NoScript | kv.Loading | kv.Stale | kv.Fast | kv.NoAuth, Group: "connection", Since: "1.0.0",
		Complexity: "O(1)",
		Syntax:     "[username] password", Summary: "Logs in as a user."}, authCommand},
	{&kv.Spec{Name: "reset", Arity: 1, Flags: kv.WhileSubscribed | kv.Immediate | kv.NoScript | kv.Loading | kv.Stale | kv.Fast | kv.NoAuth, Group: "connection", Since: "6.2.0",
		Complexity: "O(1)", Summary: "Makes the connection as good as new."}, reset},
	{&kv.Spec{Name: "time", Arity: 1, Flags: kv.Loading | kv.Stale | kv.Fast, Group: "server", Since: "2.6.0", Complexity: "O(1)",
		Tips: "nondeterministic_output", Summary: "Returns the time of the member that is asked."}, timeCommand},
	{command.Select, selectDB},
	{&kv.Spec{Name: "hello", Arity: -1, Flags: kv.NoScript | kv.Loading | kv.Stale | kv.Fast | kv.NoAuth, Group: "connection", Since: "6.0.0", Complexity: "O(1)",
		Syntax:  "[#protover [AUTH:(username password)] [SETNAME:clientname]]",
		Summary: "Chooses the version of the protocol."}, hello},
	{&kv.Spec{Name: "readonly", Arity: 1, Flags: kv.InConnection | kv.Loading | kv.Stale | kv.Fast, Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
		Summary: "Allows reads of a follower, which may lag."}, readOnly},
	{&kv.Spec{Name: "readwrite", Arity: 1, Flags: kv.InConnection | kv.Loading | kv.Stale | kv.Fast, Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
		Summary: "Takes READONLY back."}, readWrite},
	{&kv.Spec{Name: "asking", Arity: 1, Flags: kv.InConnection | kv.Fast, Group: "cluster", Since: "3.0.0", Complexity: "O(1)",
		Summary: "Has no effect, because a shard moves as a whole."}, inCluster(asking)},
	{&kv.Spec{Name: "diskv.forwarded", Arity: 1, Flags: kv.Admin | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
		Summary: "Tells that another member forwards its clients' commands on this connection."}, forwarded},
}

func ping(c *Client, args [][]byte) {
	switch {
	case len(args) <= 2 && c.session.OnlyListens():
		c.replies.Raw(resp.AppendStrings(resp.AppendArray(nil, 2), "pong", string(bytes.Join(args[1:], nil))))
	case len(args) == 1:
		c.status("PONG")
	case len(args) == 2:
		c.replies.Bulk(args[1])
	default:
		c.fail("ERR wrong number of arguments for 'ping' command")
	}
}

func echo(c *Client, args [][]byte) { c.replies.Bulk(args[1]) }

func quit(c *Client, _ [][]byte) {
	c.ok()
	c.conn.Quit()
}

func selectDB(c *Client, args [][]byte) {
	db, refusal := kv.ParseDatabase(args[1], c.member.Cluster.Databases(), c.appearance().Clustered())
	if refusal != "" {
		c.fail(refusal)
		return
	}
	c.session.State.DB = db
	c.ok()
}

// timeCommand implements TIME. It returns the clock of this member, not the log's time.
func timeCommand(c *Client, _ [][]byte) { c.replies.Raw(command.AppendTime(nil, time.Now())) }

func reset(c *Client, _ [][]byte) {
	stopListening(c)
	c.conn.DiscardPushes()
	c.replies.Reset()
	c.session.Reset()
	c.status("RESET")
}

// hello implements HELLO [protover [AUTH username password] [SETNAME name]].
func hello(c *Client, args [][]byte) {
	refusal := applyHello(c.session, args)
	if refusal != "" {
		c.fail(refusal)
		return
	}
	proto, role := int64(c.session.State.Protocol()), "replica"
	if c.member.Router.View().Leading || c.appearance().Standalone() {
		role = "master"
	}
	c.conn.TellRole(role == "replica")
	zone := c.member.Admin.Zone()
	out := resp.AppendMap(nil, 7+boolInt(zone != ""))
	out = resp.AppendBulkString(out, "server")
	out = resp.AppendBulkString(out, "redis")
	out = resp.AppendBulkString(out, "version")
	out = resp.AppendBulkString(out, c.member.Router.View().RedisVersion.String())
	out = resp.AppendBulkString(out, "proto")
	out = resp.AppendInt(out, proto)
	out = resp.AppendBulkString(out, "id")
	out = resp.AppendInt(out, int64(c.session.ID))
	out = resp.AppendBulkString(out, "mode")
	out = resp.AppendBulkString(out, c.appearance().Mode())
	out = resp.AppendBulkString(out, "role")
	out = resp.AppendBulkString(out, role)
	out = resp.AppendBulkString(out, "modules")
	out = c.member.Admin.AppendModules(out)
	if zone != "" {
		out = resp.AppendStrings(out, "availability_zone", zone)
	}
	c.reply(out)
}

func asking(c *Client, _ [][]byte) { c.ok() }

// readOnly implements READONLY: from now on a follower answers reads from its applied
// state. A group accepts it also with standalone-replies, because a client asks for stale
// reads with it, and deduces no topology from the answer.
func readOnly(c *Client, _ [][]byte) { allowStale(c, true) }

func readWrite(c *Client, _ [][]byte) { allowStale(c, false) }

func allowStale(c *Client, allow bool) {
	c.session.State.ReadOnly = allow
	c.ok()
}

// applyHello applies all options of HELLO to a session, or none.
func applyHello(s *session.Session, args [][]byte) (refusal string) {
	resp3, name := s.State.RESP3, s.State.Name
	if len(args) > 1 {
		v, ok := resp.ParseInt(args[1])
		if !ok {
			return "ERR Protocol version is not an integer or out of range"
		}
		if v != 2 && v != 3 {
			return "NOPROTO unsupported protocol version"
		}
		resp3 = v == 3
	}

	var credentials [][]byte
	for i := 2; i < len(args); {
		switch opt := strings.ToUpper(string(args[i])); {
		case opt == "AUTH" && i+2 < len(args):
			credentials = args[i+1 : i+3]
			i += 3
		case opt == "SETNAME" && i+1 < len(args):
			name = string(args[i+1])
			if wrong := wrongName(clientNames, name); wrong != "" {
				return wrong
			}
			i += 2
		default:
			return fmt.Sprintf("ERR Syntax error in HELLO option '%.128s'", args[i])
		}
	}
	if credentials != nil {
		refusal = s.LogIn(args[0], credentials)
		if refusal != "" {
			return refusal
		}
	}
	if !s.LoggedIn() {
		if !s.Visits() {
			return session.ErrHelloAuth
		}
	}
	s.State.RESP3 = resp3
	s.SetName(name)
	return ""
}

// forwarded implements DISKV.FORWARDED: another member forwards its clients' commands
// on this connection.
func forwarded(c *Client, _ [][]byte) {
	if !c.session.IsMember() {
		c.fail(session.ErrNoMember)
		return
	}
	c.pipeline.BeginForwarded()
	c.ok()
}
