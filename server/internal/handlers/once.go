package handlers

import (
	"math/rand/v2"
	"strings"

	"diskv/internal/relay"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

var sessionSpec = &kv.Spec{Name: "diskv.session", Arity: 1, Flags: kv.Fast | kv.AnyUser | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
	Summary: "Returns a fresh session id for DISKV.ONCE."}

var sessionHandlers = []handler{
	{sessionSpec, newSessionID},
	{&kv.Spec{Name: "diskv.relay", Arity: -2, Flags: kv.NoAuth | kv.Fast | kv.Loading | kv.Stale | kv.NoMulti | kv.NoScript, Group: "diskv", Since: "0.6.0", Complexity: "O(1)",
		Syntax: "token [tokens]", Summary: "Tells that diskvd proxy passes on the commands of this connection."}, beginRelay},
}

// beginRelay implements DISKV.RELAY token. It grants no rights, and needs no login: the proxy checks the
// member's identity before it sends a password.
func beginRelay(c *Client, args [][]byte) {
	if len(args) > 2 {
		checkRelays(c, args)
		return
	}
	if len(args[1]) > relay.MaxToken || c.session.Forwarded {
		c.fail("ERR DISKV.RELAY needs the connection of a client, and a short token")
		return
	}
	welcome := c.conn.BeginRelay(string(args[1]))
	if !welcome {
		c.fail(relay.CodeDismissed + " this member has closed the connection on purpose")
		return
	}
	c.session.Relay = true
	c.session.Native = false
	c.reply(c.member.appendIdentity(nil))
}

// checkRelays implements DISKV.RELAY CHECK tokens. It needs no login, because a token has the random name of its proxy.
func checkRelays(c *Client, args [][]byte) {
	tokens := strings.SplitN(string(args[2]), " ", relay.MaxChecked+1)
	if len(args) > 3 || string(args[1]) != relay.Check || len(tokens) > relay.MaxChecked {
		c.fail("ERR syntax error")
		return
	}
	reply := resp.AppendArray(nil, len(tokens))
	for _, token := range tokens {
		reply = c.conn.RelayTraffic(token).Append(reply)
	}
	c.reply(reply)
}

// newSessionID implements DISKV.SESSION.
func newSessionID(c *Client, args [][]byte) {
	var birth int64
	var leading bool
	err := c.member.Node.Do(func(r *replica.Replica) {
		birth, leading = r.LeaderTime()
		birth = node.StoreOf(r).SessionTime(birth)
	})
	if err == nil && leading {
		c.text(kv.NewSessionID(birth, max(rand.Uint64(), 1)).String())
		return
	}
	c.pipeline.PassToLeader(sessionSpec, args) // only the leader has the time for a session
}
