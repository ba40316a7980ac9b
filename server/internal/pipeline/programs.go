package pipeline

import (
	"time"

	"diskv/server/internal/command"
)

// waitsForPrograms reports whether a request must wait for the programs of other groups, or
// they for it. Pollers call it, so it must not block.
func (e *executor) waitsForPrograms(req *command.Request) bool {
	if !e.member.Router.View().Sharded() {
		return false
	}
	uses, changes := req.Programs()
	uses = uses || mayStoreScript(req)
	return uses && e.member.Router.View().SharesPrograms() && (changes || !e.member.Router.HasPrograms() || e.missesChanges(req))
}

// mayStoreScript reports whether a request may have an EVAL. A flush that its group learns of only afterwards would remove the script.
func mayStoreScript(req *command.Request) bool {
	return req.Spec == evalSpec || req.Spec == command.Transaction && req.MayPublish()
}

// missesChanges reports whether a client's request runs in a group that has left its cluster, and so is told of no change.
func (e *executor) missesChanges(req *command.Request) bool {
	return !req.Keyed && !e.session.Forwarded && !e.member.Router.View().InCluster()
}

// executeWithPrograms executes a request for which waitsForPrograms holds. Before it, the
// group catches up with the changes of programs that it may have missed. After a change,
// the reply waits for the other groups.
func (e *executor) executeWithPrograms(req *command.Request) {
	router := e.member.Router
	view := router.View()
	here := !req.Keyed || view.Serves(req.Shard) || view.Awaits(req.Shard)
	stale := e.session.State.ReadOnly && !req.Write && !view.Leading
	if !here || stale || !view.Leading && !e.session.Forwards() && !view.Known {
		e.execute(req, sharedPrograms)
		return
	}
	e.finishBatch()
	if !router.HasPrograms() && !router.AwaitPrograms() {
		e.reject(req, "CLUSTERDOWN the command was not executed: the group has no leader that knows the functions and scripts of the cluster")
		return
	}
	if e.missesChanges(req) {
		router.CopyChanges()
	}
	start, begun := e.out.Len(), time.Now()
	e.execute(req, sharedPrograms)
	// A command without keys comes from a member of this group, which spreads it itself.
	if _, changes := req.Programs(); changes && (!e.session.Forwarded || req.Keyed) {
		e.finishBatch()
		if command.IsError(e.out.Since(start)) {
			return
		}
		router.SpreadPrograms()
		if flushesScripts(req.Command.Args) {
			e.spreadFlush(begun)
		}
	}
}
