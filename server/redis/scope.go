package redis

import (
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/server/internal/allkeys"
)

// A server cannot tell a cluster client, which sends KEYS to every group, from a plain one, which sends it
// once. So the setting keyspace-scope decides, except for the connections that are known to ask every group.

const errAllKeysInTransaction = "ERR a transaction or a session's operation covers the keys of one group, and keyspace-scope is cluster: send this command alone"

// spansGroups reports whether a request must cover the keys of all groups. Pollers call it, so it must not block.
func (c *client) spansGroups(req *request) bool {
	return req.OnAllKeys() && !c.forwarded && !c.groupScope && c.server.router.View().ClusterScope
}

// refuseSpanning returns the error for a request that has to run at one slot although other groups have keys, or "".
func (c *client) refuseSpanning(req *request) string {
	if c.spansGroups(req) && !c.server.router.View().SoleGroup() {
		return errAllKeysInTransaction
	}
	return ""
}

// executeInAllGroups executes a request for which spansGroups holds.
func (c *client) executeInAllGroups(req *request) {
	srv := c.server
	if req.Spec == transactionSpec || req.Command.Session.IsValid() {
		if refusal := c.refuseSpanning(req); refusal != "" {
			c.reject(req, refusal)
		} else {
			c.place(req)
		}
		return
	}
	c.ordinary = 0
	if c.finishBatch(); c.halts(req) {
		c.reject(req, c.halt.refusal)
		return
	}
	cluster := allkeys.Cluster{MaxReply: srv.unsent.limit(), Execute: func(args [][]byte) (reply resp.Value) {
		p, refusal := kv.Prepare(args)
		if refusal != nil {
			return errorValue(errorText(refusal))
		}
		c.sign(&p, c.sender())
		srv.router.Forward([]*kv.Prepared{&p}, func(_ int, v resp.Value) { reply = v })
		return reply
	}}
	req.reply, req.away = resp.AppendValue(nil, cluster.Run(req.Spec, req.Command.Args)), true
	c.wroteAway = c.wroteAway || req.Write
	c.complete(req, srv.node.Uptime())
	c.flushIfLarge()
}
