package handlers

import (
	"math/rand/v2"
	"strconv"
	"strings"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

var sessionSpec = &kv.Spec{Name: "diskv.session", Arity: 1, Flags: kv.Fast | kv.AnyUser | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
	Summary: "Returns a fresh session id for DISKV.ONCE."}

var sessionHandlers = []handler{
	{sessionSpec, newSessionID},
	{&kv.Spec{Name: "diskv.relay", Arity: -2, Flags: kv.NoAuth | kv.Fast | kv.Loading | kv.Stale | kv.NoMulti | kv.NoScript, Group: "diskv", Since: "0.6.0", Complexity: "O(1)",
		Syntax: "token [list] [member]", Summary: "Tells that diskvd proxy passes on the commands of this connection."}, beginRelay},
}

// beginRelay implements DISKV.RELAY token. It grants no rights, and needs no login: the proxy checks the
// member's identity before it sends a password.
func beginRelay(c *Client, args [][]byte) {
	if len(args) == 3 && relay.TakesReceipts(args[1]) {
		takeReceipts(c, args[1], args[2])
		return
	}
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
	c.session.ShowAsProxy()
	c.reply(c.member.appendIdentity(nil))
}

// checkRelays implements DISKV.RELAY CHECK tokens [member]. It needs no login, because a token has the random name of its proxy.
func checkRelays(c *Client, args [][]byte) {
	tokens := strings.SplitN(string(args[2]), " ", relay.MaxChecked+1)
	if len(args) > 4 || string(args[1]) != relay.Check || len(tokens) > relay.MaxChecked {
		c.fail("ERR syntax error")
		return
	}
	if len(args) == 4 && string(args[3]) != strconv.Itoa(c.member.Options.Index) {
		checkRelaysAt(c, string(args[3]), args[:3], len(tokens))
		return
	}
	reply := resp.AppendArray(nil, len(tokens))
	for _, token := range tokens {
		reply = c.conn.RelayTraffic(token).Append(reply)
	}
	c.reply(reply)
}

// checkRelaysAt passes a check on, because a load balancer has taken it to another member than the relays. A member that does not answer
// has none of them, unless this one is the one that is cut off.
func checkRelaysAt(c *Client, index string, check [][]byte, tokens int) {
	v := c.member.Router.View()
	for id := range v.Members.All().All() {
		if strconv.Itoa(int(id)) != index {
			continue
		}
		if reply := c.member.Router.AskMembers([]string{v.Addr(id)}, check)[0]; reply.Kind != 0 {
			c.reply(resp.AppendValue(nil, reply))
			return
		}
	}
	if ready, _ := c.member.readiness(); !ready {
		c.fail("CLUSTERDOWN this member cannot ask the member of these relays")
		return
	}
	reply := resp.AppendArray(nil, tokens)
	for range tokens {
		reply = relay.Traffic{}.Append(reply)
	}
	c.reply(reply)
}

// takeReceipts implements DISKV.RELAY ACK|RENEW|REFUND receipts. It needs no login, because only a proxy knows the ids of its sessions. Only
// receipts with an effect reach the log, so nobody else can write to it.
func takeReceipts(c *Client, option, receipts []byte) {
	var effective []byte
	err := c.member.Node.Do(func(r *replica.Replica) { effective = node.StoreOf(r).EffectiveReceipts(string(option), receipts) })
	switch {
	case err != nil:
		c.stopped()
	case effective == nil:
		c.integer(0)
	default:
		c.reply(resp.AppendValue(nil, c.pipeline.AskLeader(0, [][]byte{[]byte(relay.Revoke), option, effective})))
	}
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
