package redis

import (
	"diskv/replica"
	"diskv/server/node"
)

// eviction is the leader's proposal of victims. It belongs to the loop.
type eviction struct{ pending bool }

// Finish implements [node.Request]. The next round repeats a failed eviction.
func (e *eviction) Finish(replica.Reply) { e.pending = false }

// evict proposes victims while the state is close to its memory limit.
func (srv *Server) evict(r *replica.Replica) {
	if srv.eviction.pending || srv.opts.Shardmaster() || !node.StoreOf(r).CanEvict() || srv.pause.Load().lasts(srv.node.Uptime()) {
		return
	}
	if now, leading := r.LeaderTime(); leading {
		_, limit := r.Memory()
		if command := node.StoreOf(r).Eviction(limit, now); command != nil {
			srv.eviction.pending = true
			r.Propose(&srv.eviction, command)
		}
	}
}
