package admin

import (
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/settings"
	"diskv/server/node"
)

// groupSettings returns the settings that are part of the state.
func groupSettings() (all []setting) {
	for _, g := range kv.GroupSettings {
		p := setting{name: g.Name, group: g, get: func(s *Service) string { return g.Format(s.applied(g)) }}
		if g.Name == settings.MaxMemory {
			p.get, p.set = getStateLimit, parsed(anySize, func(s *Service, bytes int64) { s.Node.CapMemory(bytes) }) // set is for a shardmaster
		}
		if g.Name == keyspaceScope {
			p.get = getScope
		}
		if g.Name == "notify-keyspace-events" {
			p.respell = withoutAbsentTypes.Replace
		}
		if g.Name == forbiddenInScripts {
			p = p.hide().atStart().words()
		}
		if inert, ok := inertAtShardmasters[g.Name]; ok {
			p = p.orAtShardmasters(inert)
		}
		all = append(all, p)
	}
	return all
}

// withoutAbsentTypes drops the classes of events for the roaring bitmaps of Redis and the path hashes of Valkey. No key of diskv has them.
var withoutAbsentTypes = strings.NewReplacer("b", "", "p", "")

// inertAtShardmasters has the settings of a group that a shardmaster accepts and remembers, without an effect.
var inertAtShardmasters = map[string]setting{
	"list-max-listpack-size": remembered("list-max-listpack-size", "-2", spellingOf(anyInt)),
	"repl-backlog-size":      remembered("repl-backlog-size", "1048576", spellingOf(anySize)),
	"stream-idmp-duration":   remembered("stream-idmp-duration", "100", spellingOf(anyCount)),
	"stream-idmp-maxsize":    remembered("stream-idmp-maxsize", "100", spellingOf(anyCount)),
}

// orAtShardmasters returns a setting of the group that is another one at a shardmaster.
func (p setting) orAtShardmasters(inert setting) setting {
	logged := p.get
	p.set = inert.set
	return p.showing(func(s *Service) string {
		if s.opts.Shardmaster() {
			return inert.get(s)
		}
		return logged(s)
	})
}

// lacks returns the reason why the group cannot log a setting, or an empty string.
func (s *Service) lacks(g *kv.GroupSetting) string {
	if s.opts.Shardmaster() {
		return "a shardmaster holds no keys"
	}
	level := s.Router.View().Level
	if g.Level() <= level {
		return ""
	}
	return strings.TrimPrefix(release.TooNew(strings.ToUpper(g.Name), g.Level(), level), "ERR ")
}

// applied returns a setting from the applied state of this member, or 0 at a shardmaster, which has no such settings.
func (s *Service) applied(g *kv.GroupSetting) (value int64) {
	if s.opts.Shardmaster() {
		return 0
	}
	_ = s.Node.Do(func(r *replica.Replica) { value = node.StoreOf(r).Setting(g) })
	return value
}

// replicateSettings changes settings of the group with one command.
func (s *Service) replicateSettings(c Conn, values map[*kv.GroupSetting]int64) (reply resp.Value) {
	args := [][]byte{[]byte("DISKV.SETTINGS")}
	shared := false
	for g, value := range values {
		args, shared = append(args, []byte(g.Name), []byte(g.Format(value))), shared || g.Shared()
	}
	reply = c.AskLeader(kv.ForConfigSet, args)
	if reply.Err() != nil {
		return reply
	}
	defer s.Node.JudgeMemory()
	if shared {
		s.Router.SpreadSetup()
	}
	if s.Router.View().Leading {
		return reply
	}
	c.Await(s.opts.Replica.RequestTimeout, func() bool { // the next CONFIG GET must show them
		for g, value := range values {
			if s.applied(g) != value {
				return false
			}
		}
		return true
	})
	return reply
}

// getStateLimit returns the memory limit of the state in bytes, as INFO does.
func getStateLimit(s *Service) string {
	var limit int64
	_ = s.Node.Do(func(r *replica.Replica) { _, limit = r.Memory() })
	return strconv.FormatInt(limit, 10)
}
