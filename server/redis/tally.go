package redis

import (
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// tally adds the commands inside transactions and scripts to the statistics.
type tally struct{ server *Server }

func (t tally) Executed(spec *kv.Spec, failed bool) {
	t.server.metrics.Command(spec).DoneInside(failed)
}
func (t tally) Rejected(spec *kv.Spec) { t.server.metrics.Command(spec).RejectInside() }
func (t tally) Caught(text []byte)     { t.server.traffic.countError(text) }

// countInner makes only a leader count them. A follower counts no other command of the log
// either.
func (srv *Server) countInner(r *replica.Replica) {
	var t kv.Tally
	if _, _, leading := r.Leader(); leading {
		t = tally{srv}
	}
	if !srv.opts.Shardmaster() {
		node.StoreOf(r).CountIn(t)
	}
}
