package redis

import (
	"strings"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/settings"
	"diskv/server/node"
)

// groupSettings returns the settings that are part of the state.
func groupSettings() (all []setting) {
	for _, g := range kv.GroupSettings {
		s := setting{name: g.Name, alias: g.Alias, group: g, get: func(srv *Server) string { return g.Format(srv.applied(g)) }}
		if g.Name == settings.MaxMemory {
			s.get, s.set = getStateLimit, parsed(anySize, (*Server).capMemory)
		}
		all = append(all, s)
	}
	return all
}

// lacks returns the reason why the group cannot log a setting, or an empty string.
func (srv *Server) lacks(g *kv.GroupSetting) string {
	if srv.opts.Shardmaster() {
		return "a shardmaster holds no keys"
	}
	return strings.TrimPrefix(tooNew(g.Name, g.Level(), srv.router.View().Level), "ERR ")
}

// applied returns a setting from the applied state of this member.
func (srv *Server) applied(g *kv.GroupSetting) (value int64) {
	_ = srv.node.Do(func(r *replica.Replica) { value = node.StoreOf(r).Setting(g) })
	return value
}

// replicateSettings changes settings of the group with one command.
func (c *client) replicateSettings(values map[*kv.GroupSetting]int64) (reply resp.Value) {
	srv, args := c.server, [][]byte{[]byte("DISKV.SETTINGS")}
	for g, value := range values {
		args = append(args, []byte(g.Name), []byte(g.Format(value)))
	}
	reply = c.askLeader(kv.ForConfigSet, args)
	if reply.Err() != nil {
		return reply
	}
	defer srv.node.JudgeMemory()
	if srv.router.View().Leading {
		return reply
	}
	c.waitWhile(srv.opts.Replica.RequestTimeout, func() bool { // the next CONFIG GET must show them
		for g, value := range values {
			if srv.applied(g) != value {
				return false
			}
		}
		return true
	})
	return reply
}
