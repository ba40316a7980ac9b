package admin

import (
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/settings"
)

// getStateLimit returns the memory limit of the state in bytes, as INFO does.
func getStateLimit(s *Service) string {
	var limit int64
	_ = s.Node.Do(func(r *replica.Replica) { _, limit = r.Memory() })
	return strconv.FormatInt(limit, 10)
}

// capMemory sets maxmemory in this process.
func (s *Service) capMemory(bytes int64) {
	s.Node.CapMemory(bytes)
	if bytes != 0 && !s.opts.Shardmaster() {
		s.Node.Logger().Warn("at feature level 0.1 a restart or another leader may forget maxmemory: run diskvctl upgrade finish to keep it")
	}
}

// capLeader passes maxmemory on to the leader of a group that cannot log it.
func (s *Service) capLeader(c Conn, value []byte) (refusal string) {
	if s.opts.Shardmaster() || s.Router.View().Leading || c.FromMember() {
		return ""
	}
	refusal = c.Pursue(kv.ForConfigSet)
	if refusal != "" {
		return refusal
	}
	reply := s.Router.QueryLeader(s.opts.Replica.RequestTimeout, arguments("CONFIG", "SET", settings.MaxMemory, string(value)))
	if reply.Kind != resp.KindSimple {
		return "CLUSTERDOWN the leader has not confirmed maxmemory: try again"
	}
	return ""
}
