package redis

import (
	"strconv"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
)

// maxMemory is the setting that lowers the limit of the state. It is part of the state from
// feature level 0.2 on. Before that, the leader and the member that got the command keep it
// in their memory.
const maxMemory = "maxmemory"

// getStateLimit returns the memory limit of the state in bytes, as INFO does.
func getStateLimit(srv *Server) string {
	var limit int64
	_ = srv.node.Do(func(r *replica.Replica) { _, limit = r.Memory() })
	return strconv.FormatInt(limit, 10)
}

// capMemory sets maxmemory in this process.
func (srv *Server) capMemory(bytes int64) {
	srv.node.CapMemory(bytes)
	srv.limits.unloggedMemory.Store(bytes)
	if bytes != 0 && !srv.opts.Shardmaster() {
		srv.node.Logger().Warn("at feature level 0.1 a restart or another leader may forget maxmemory: run diskvctl upgrade finish to keep it")
	}
}

// capLeader passes maxmemory on to the leader of a group that cannot log it.
func (c *client) capLeader(value []byte) (refusal string) {
	srv := c.server
	if srv.opts.Shardmaster() || srv.router.View().Leading || c.login.member {
		return ""
	}
	if refusal = c.pursue(kv.ForConfigSet, nil); refusal != "" {
		return refusal
	}
	reply := srv.router.QueryLeader(srv.opts.Replica.RequestTimeout, arguments("CONFIG", "SET", maxMemory, string(value)))
	if reply.Kind != resp.KindSimple {
		return "CLUSTERDOWN the leader has not confirmed maxmemory: try again"
	}
	return ""
}

// logMemoryCap moves maxmemory from the process into the state, when the level has risen.
// It runs on the loop.
func (srv *Server) logMemoryCap(r *replica.Replica) {
	if srv.limits.unloggedMemory.Load() == 0 || r.Level() < release.Second || srv.opts.Shardmaster() {
		return
	}
	bytes := srv.limits.unloggedMemory.Swap(0)
	r.CapMemory(0)
	cmd := kv.Command{User: kv.Member, Args: arguments(settingsSpec.Name, maxMemory, strconv.FormatInt(bytes, 10))}
	r.Propose(struct{}{}, cmd.Append(nil)) // only the leader's proposal has an effect
}
