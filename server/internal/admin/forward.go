package admin

import (
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// From [release.ClusterForward] on, the setting keyspace-scope stores the option forward of a cluster. Only that option may
// change it, because an old config file or script would otherwise give plain clients MOVED.

const keyspaceScope = "keyspace-scope"

func scopeText(ofCluster bool) string {
	if ofCluster {
		return "cluster"
	}
	return "group"
}

func getScope(s *Service) string {
	var ofCluster bool
	if !s.opts.Shardmaster() {
		_ = s.Node.Do(func(r *replica.Replica) { ofCluster = node.StoreOf(r).ClusterScope() })
	}
	return scopeText(ofCluster)
}

// followsForward reports whether a setting only shows the result of that option.
func (s *Service) followsForward(p *setting) bool {
	return p.name == keyspaceScope && s.Router.View().Level >= release.ClusterForward && !s.opts.Shardmaster()
}

// checkScope returns the reason against a value of such a setting. A plain group has all keys, so there both may agree.
func (s *Service) checkScope(p *setting, value []byte) (wrong string) {
	parsed, wrong := p.group.Parse(value)
	if wrong != "" {
		return wrong
	}
	shown := getScope(s)
	wanted, forwards := p.group.Format(parsed), s.Node.Shared().Forward
	if wanted == shown || wanted == scopeText(forwards) {
		return ""
	}
	return "it follows the option forward: run diskvctl option set forward " + yesNo(!forwards)
}

// hasClusterForward reports whether the option forward is that of a cluster.
func (s *Service) hasClusterForward() (ok bool) {
	if s.opts.Shardmaster() {
		return false
	}
	_ = s.Node.Do(func(r *replica.Replica) { _, ok = node.StoreOf(r).ClusterForward() })
	return ok
}

// setClusterForward changes that option in all groups. One that is down follows when it returns.
func (s *Service) setClusterForward(c Conn, forwards bool) resp.Value {
	reply := c.AskLeader(kv.ForConfigSet, kv.ForwardCommand(forwards).Args)
	if reply.Err() == nil {
		s.Node.Logger().Info("an operator has changed an option of the cluster", "option", "forward", "value", yesNo(forwards))
		s.Router.SpreadSetup()
		s.Router.AskMembers(s.Router.OtherGroups(), arguments("CONFIG", "GET", "forward")) // each one catches up to answer
	}
	return reply
}
