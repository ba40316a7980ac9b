package pipeline

import (
	"bytes"
	"slices"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/server/internal/allkeys"
	"diskv/server/internal/command"
)

// A server cannot tell a cluster client, which sends KEYS to every master, from a plain one, which sends it once. So a cluster
// that forwards covers all groups, and shows one master in its slot map. Only our own clients are known to ask every group.

const errAllKeysInTransaction = "ERR a transaction or a session's operation covers the keys of one group, and this cluster forwards: send this command alone"

// spansGroups reports whether a request must cover the keys of all groups. Pollers call it, so it must not block.
func (e *executor) spansGroups(req *command.Request) bool {
	return e.member.Router.View().ClusterScope && (req.OnAllKeys() || allkeys.OnShard(req.Spec)) && !e.session.Forwarded && !e.session.GroupScope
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
	if refusal := e.replies.stop.refusalElsewhere(req); refusal != "" {
		e.reject(req, refusal)
		return
	}
	cluster := allkeys.Cluster{MaxReply: e.member.Pool.UnsentLimit(), Execute: e.forwardForClient}
	e.completeComposed(req, cluster.Run(req.Spec, req.Command.Args))
}

func (e *executor) forwardForClient(args [][]byte) resp.Value {
	return e.forwardArgs(args, e.session.Sender())
}

// completeComposed answers a request with a reply that other commands have given.
func (e *executor) completeComposed(req *command.Request, reply resp.Value) {
	e.replies.noteForwarded(&req.Prepared)
	e.replies.complete(&request{Request: *req, reply: resp.AppendValue(nil, reply), away: true}, e.member.Node.Uptime())
	e.replies.flushIfLarge()
}

// asksDrainedGroup reports whether a request lists or flushes the keys of a group that has left its cluster. A job that sends
// only such commands gets no MOVED, and would never learn that its slot map is outdated. Pollers call it, so it must not block.
func (e *executor) asksDrainedGroup(req *command.Request) bool {
	if !req.OnAllKeys() || e.session.Forwarded || e.session.GroupScope {
		return false
	}
	if v := e.member.Router.View(); !v.OutsideCluster() || len(v.Moving) > 0 {
		return false
	}
	switch req.Spec.Name {
	case "keys":
		return true
	case "scan":
		return string(req.Command.Args[1]) == "0" // one that is under way may have seen all keys
	}
	return flushes(req)
}

// mayMissShards reports whether a request covers the keys of this group, while some are on their way from or to another one.
// Pollers call it, so it must not block.
func (e *executor) mayMissShards(req *command.Request) bool {
	return req.OnAllKeys() && !e.session.Forwarded && len(e.member.Router.View().Moving) > 0
}

// executeBesideMoves executes a request for which mayMissShards holds.
func (e *executor) executeBesideMoves(req *command.Request) {
	e.conn.DelayPolling()
	e.finishBatch() // the commands before it need not wait
	if req.Spec.Name == "scan" && !req.Command.Session.IsValid() && e.replies.stop.refusalElsewhere(req) == "" {
		e.scanBesideMoves(req)
		return
	}
	if refusal := e.awaitMoves(req); refusal != "" {
		e.reject(req, refusal)
		return
	}
	e.execute(req, movingShards)
}

// scanBesideMoves executes a SCAN for which mayMissShards holds.
func (e *executor) scanBesideMoves(req *command.Request) {
	e.settle()
	begun := time.Now()
	page, refusal := e.member.moves.Scan(req.Command.Args, e.moveWaits.Left(begun), e.forwardForClient)
	e.moveWaits.Spend(begun)
	e.noteStall(begun)
	if refusal != "" {
		e.reject(req, refusal)
		return
	}
	e.completeComposed(req, page)
}

// awaitMoves waits until such a request misses no shard, or returns its refusal.
func (e *executor) awaitMoves(req *command.Request) (refusal string) {
	if invitation := e.replies.stop.Invitation(); invitation != "" {
		return invitation
	}
	begun := time.Now()
	defer e.noteStall(begun)
	if flushes(req) {
		if ended := e.member.moves.AwaitEnd(); !ended {
			return verdict.FlushDuringMove
		}
		return ""
	}
	defer e.moveWaits.Spend(begun)
	return e.member.moves.AwaitServed(e.moveWaits.Left(begun))
}

// flushes reports whether a request on all keys is a flush, or a transaction with one.
func flushes(req *command.Request) bool {
	return req.Write && slices.ContainsFunc(req.Command.Args, namesFlush)
}

func namesFlush(arg []byte) bool {
	return bytes.EqualFold(arg, []byte("flushall")) || bytes.EqualFold(arg, []byte("flushdb"))
}
