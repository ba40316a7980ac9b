package redis

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"diskv/internal/resp"
	"diskv/kv"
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
	{selectSpec, selectDB},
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

func ping(c *client, args [][]byte) {
	switch {
	case len(args) <= 2 && c.onlyListens():
		c.out = resp.AppendStrings(resp.AppendArray(c.out, 2), "pong", string(bytes.Join(args[1:], nil)))
	case len(args) == 1:
		c.out = resp.AppendSimple(c.out, "PONG")
	case len(args) == 2:
		c.out = resp.AppendBulk(c.out, args[1])
	default:
		c.fail("ERR wrong number of arguments for 'ping' command")
	}
}

func echo(c *client, args [][]byte) { c.out = resp.AppendBulk(c.out, args[1]) }

func quit(c *client, _ [][]byte) {
	c.out = resp.AppendSimple(c.out, "OK")
	c.quit = true
}

// selectSpec belongs to the store, which executes SELECT inside a transaction.
var selectSpec, _ = kv.Lookup([]byte("select"))

func selectDB(c *client, args [][]byte) {
	db, refusal := c.server.parseDatabase(args[1])
	if refusal != "" {
		c.fail(refusal)
		return
	}
	c.state.db = db
	c.ok()
}

func (srv *Server) parseDatabase(arg []byte) (db uint8, refusal string) {
	return kv.ParseDatabase(arg, srv.member.Databases(), srv.member.Clustered())
}

// timeCommand implements TIME. It returns the clock of this member, not the log's time.
func timeCommand(c *client, _ [][]byte) {
	now := time.Now().UnixMicro()
	c.out = resp.AppendArray(c.out, 2)
	c.out = resp.AppendBulkString(c.out, strconv.FormatInt(now/1e6, 10))
	c.out = resp.AppendBulkString(c.out, strconv.FormatInt(now%1e6, 10))
}

func reset(c *client, _ [][]byte) {
	c.setMonitor(false)
	c.untrack()
	c.unsubscribeAll()
	c.pushes.Discard()
	c.state = clientState{libName: c.state.libName, libVersion: c.state.libVersion, redirects: c.state.redirects}
	c.mute = muteNothing
	c.become(c.server.users.Roster(), nil)
	c.endTransaction()
	c.out = resp.AppendSimple(c.out, "RESET")
}

// hello implements HELLO [protover [AUTH username password] [SETNAME name]].
func hello(c *client, args [][]byte) {
	resp3, name := c.state.resp3, c.state.name
	if len(args) > 1 {
		v, ok := resp.ParseInt(args[1])
		if !ok {
			c.fail("ERR Protocol version is not an integer or out of range")
			return
		}
		if v != 2 && v != 3 {
			c.fail("NOPROTO unsupported protocol version")
			return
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
				c.fail(wrong)
				return
			}
			i += 2
		default:
			c.fail(fmt.Sprintf("ERR Syntax error in HELLO option '%.128s'", args[i]))
			return
		}
	}
	if credentials != nil && !c.logIn(args[0], credentials) {
		return
	}
	if c.login.user == nil && !c.visits() {
		c.fail(errHelloAuth)
		return
	}
	c.state.resp3, c.state.name = resp3, name
	proto, role := int64(2), "replica"
	if c.state.resp3 {
		proto = 3
	}
	if c.server.router.View().Leading || c.server.member.Standalone() {
		role = "master"
	}
	zone := c.server.admin.Zone()
	out := resp.AppendMap(nil, 7+boolInt(zone != ""))
	out = resp.AppendBulkString(out, "server")
	out = resp.AppendBulkString(out, "redis")
	out = resp.AppendBulkString(out, "version")
	out = resp.AppendBulkString(out, c.server.router.View().RedisVersion.String())
	out = resp.AppendBulkString(out, "proto")
	out = resp.AppendInt(out, proto)
	out = resp.AppendBulkString(out, "id")
	out = resp.AppendInt(out, int64(c.id))
	out = resp.AppendBulkString(out, "mode")
	out = resp.AppendBulkString(out, c.server.member.Mode())
	out = resp.AppendBulkString(out, "role")
	out = resp.AppendBulkString(out, role)
	out = resp.AppendBulkString(out, "modules")
	out = c.server.admin.AppendModules(out)
	if zone != "" {
		out = resp.AppendStrings(out, "availability_zone", zone)
	}
	c.reply(out)
}

func asking(c *client, _ [][]byte) { c.ok() }

// readOnly implements READONLY: from now on a follower answers reads from its applied
// state. A group accepts it also with standalone-replies, because a client asks for stale
// reads with it, and deduces no topology from the answer.
func readOnly(c *client, _ [][]byte) { c.allowStale(true) }

func readWrite(c *client, _ [][]byte) { c.allowStale(false) }

func (c *client) allowStale(allow bool) {
	c.state.readOnly = allow
	c.ok()
}
