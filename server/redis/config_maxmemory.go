package redis

import (
	"strconv"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/settings"
)

// getStateLimit returns the memory limit of the state in bytes, as INFO does.
func getStateLimit(srv *Server) string {
	var limit int64
	_ = srv.node.Do(func(r *replica.Replica) { _, limit = r.Memory() })
	return strconv.FormatInt(limit, 10)
}

// capMemory sets maxmemory in this process.
func (srv *Server) capMemory(bytes int64) {
	srv.node.CapMemory(bytes)
	srv.settings.UnloggedMemory.Store(bytes)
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
	reply := srv.router.QueryLeader(srv.opts.Replica.RequestTimeout, arguments("CONFIG", "SET", settings.MaxMemory, string(value)))
	if reply.Kind != resp.KindSimple {
		return "CLUSTERDOWN the leader has not confirmed maxmemory: try again"
	}
	return ""
}
