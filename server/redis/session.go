package redis

import (
	"math/rand/v2"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

var sessionSpec = &kv.Spec{Name: "diskv.session", Arity: 1, Flags: kv.Fast | kv.AnyUser | kv.NoMulti, Group: "diskv", Since: "0.1.0", Complexity: "O(1)",
	Summary: "Returns a fresh session id for DISKV.ONCE."}

var sessionHandlers = []handler{{sessionSpec, session}}

// session implements DISKV.SESSION.
func session(c *client, args [][]byte) {
	var birth int64
	var leading bool
	if c.server.node.Do(func(r *replica.Replica) {
		birth, leading = r.LeaderTime()
		birth = node.StoreOf(r).SessionTime(birth)
	}) == nil && leading {
		c.out = resp.AppendBulkString(c.out, kv.NewSessionID(birth, max(rand.Uint64(), 1)).String())
		return
	}
	req := &request{Prepared: kv.Prepared{Spec: sessionSpec, Command: kv.Command{Args: args}}, begun: c.server.node.Uptime()}
	d := c.server.router.View().Locate(&req.Prepared)
	d.Applied = false // only the leader has the time for a session
	c.elsewhere(req, d)
}
