package pipeline

import (
	"diskv/internal/redis/resp"
	"diskv/server/internal/allkeys"
	"diskv/server/internal/command"
)

// A server cannot tell a cluster client, which sends KEYS to every group, from a plain one, which sends it
// once. So the setting keyspace-scope decides, except for the connections that are known to ask every group.

const errAllKeysInTransaction = "ERR a transaction or a session's operation covers the keys of one group, and keyspace-scope is cluster: send this command alone"

// spansGroups reports whether a request must cover the keys of all groups. Pollers call it, so it must not block.
func (e *executor) spansGroups(req *command.Request) bool {
	return req.OnAllKeys() && !e.session.Forwarded && !e.session.GroupScope && e.member.Router.View().ClusterScope
}

// refuseSpanning returns the error for a request that has to run at one slot although other groups have keys, or "".
func (e *executor) refuseSpanning(req *command.Request) string {
	if e.spansGroups(req) && !e.member.Router.View().SoleGroup() {
		return errAllKeysInTransaction
	}
	return ""
}

// executeInAllGroups executes a request for which spansGroups holds.
func (e *executor) executeInAllGroups(req *command.Request) {
	if req.Spec == command.Transaction || req.Command.Session.IsValid() {
		if refusal := e.refuseSpanning(req); refusal != "" {
			e.reject(req, refusal)
		} else {
			e.execute(req, sharedPrograms)
		}
		return
	}
	e.conn.DelayPolling()
	e.settle()
	if e.replies.haltsForwarded(req) {
		e.reject(req, e.replies.halt.refusal)
		return
	}
	cluster := allkeys.Cluster{MaxReply: e.member.Pool.UnsentLimit(), Execute: func(args [][]byte) resp.Value {
		return e.forwardArgs(args, e.session.Sender())
	}}
	reply := resp.AppendValue(nil, cluster.Run(req.Spec, req.Command.Args))
	e.replies.noteForwarded(&req.Prepared)
	e.replies.complete(&request{Request: *req, reply: reply, away: true}, e.member.Node.Uptime())
	e.replies.flushIfLarge()
}
