package admin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/settingdef"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// configCommands implement CONFIG.
var configCommands = container(&kv.Spec{Name: "config", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "2.0.0",
	Complexity: "O(N) where N is the number of settings", Summary: "Shows and changes settings."}, nil,
	Subcommand{Name: "get", Arity: -3, Since: "2.0.0",
		Syntax: "parameter...", Summary: "Shows settings.", Run: (*Service).configGet, Usage: []string{
			"GET <pattern>", "    Return parameters matching the glob-like <pattern> and their values."}},
	Subcommand{Name: "info", Arity: -3, Since: "9.2.0",
		Syntax: "pattern...", Summary: "Describes settings and their valid values.", Run: (*Service).configInfo, Usage: []string{
			"INFO <pattern>", "    Describe the parameters matching <pattern>: type, flags, and valid values."}},
	Subcommand{Name: "set", Arity: -4, Since: "2.0.0",
		Syntax: "(parameter value)...", Tips: "request_policy:all_nodes response_policy:all_succeeded",
		Summary: "Changes settings, all of them or none.", Run: (*Service).configSet, Usage: []string{
			"SET <directive> <value>", "    Set the configuration <directive> to <value>."}},
	Subcommand{Name: "resetstat", Arity: 2, Since: "2.0.0",
		Tips: "request_policy:all_nodes response_policy:all_succeeded", Summary: "Starts the statistics anew.", Run: (*Service).configResetStat, Usage: []string{
			"RESETSTAT", "    Reset statistics reported by the INFO command."}},
	Subcommand{Name: "rewrite", Arity: 2, Since: "2.8.0",
		Tips: "request_policy:all_nodes response_policy:all_succeeded", Summary: "Writes changed settings to the config file.", Run: (*Service).configRewrite, Usage: []string{
			"REWRITE", "    Rewrite the configuration file."}},
)

// matching returns the settings that some patterns select, by the names under which they appear.
func (s *Service) matching(patterns [][]byte) map[string]*setting {
	found := make(map[string]*setting)
	for i := range allSettings {
		p := &allSettings[i]
		for _, name := range []string{p.name, p.alias} {
			if shown, ok := p.matches(name, patterns); ok && (p.group == nil || p.set != nil || !s.opts.Shardmaster()) {
				found[shown] = p
			}
		}
	}
	return found
}

func (s *Service) configGet(c Conn, args [][]byte) {
	found := s.matching(args[2:])
	ofLeader, err := s.catchUpOnSettings(found)
	if err != nil {
		c.Reply(resp.AppendError(nil, err.Error()))
		return
	}
	out := resp.AppendMap(nil, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		value, told := ofLeader[found[name].name]
		if !told {
			value = found[name].get(s)
		}
		if found[name].name == "cluster-enabled" {
			value = yesNo(s.Cluster.For(c.FromProxy()).Clustered())
		}
		out = resp.AppendStrings(out, name, value)
	}
	c.Reply(out)
}

// matches reports whether a pattern selects one of the setting's names. As in Redis, an
// exact name keeps the client's spelling.
func (p *setting) matches(name string, patterns [][]byte) (shown string, ok bool) {
	for _, pattern := range patterns {
		switch lower := strings.ToLower(string(pattern)); {
		case name == "":
		case lower == name:
			return string(pattern), true
		case !p.hidden && kv.Match([]byte(lower), []byte(name)):
			return name, true
		}
	}
	return "", false
}

const errImmutable = "can't set immutable config"

// immutable returns the reason why CONFIG SET cannot change a setting. For databases, which Redis has too, it keeps the words of Redis.
func (p *setting) immutable() string {
	if p.def == nil || p.def.Scope != settingdef.Option || p.name == "databases" {
		return errImmutable
	}
	return errImmutable + ": run diskvctl option set " + p.name + " VALUE"
}

func (s *Service) configSet(c Conn, args [][]byte) {
	if len(args)%2 != 0 {
		c.Fail(errSyntax)
		return
	}
	var changes []func()
	var edits, commands [][][]byte
	replicated := make(map[*kv.GroupSetting]int64)
	seen := make(map[*setting]bool)
	for i := 2; i < len(args); i += 2 {
		name, typed := strings.ToLower(string(args[i][:min(len(args[i]), 128)])), string(args[i+1])
		p, apply, wrong := findSetting(name), func() {}, ""
		if p == nil {
			c.Fail("ERR Unknown option or number of arguments for CONFIG SET - '" + name + "'")
			return
		}
		if p.group != nil && p.group.Level() > release.Initial && s.Router.View().Stateless && !s.opts.Shardmaster() { // it cannot check such a value
			c.Fail(release.NotKnownYet)
			return
		}
		value := []byte(p.plain(typed))
		switch {
		case seen[p]:
			wrong = "duplicate parameter"
		case p.startOnly && p.get(s) != string(value):
			wrong = p.immutable()
		case s.followsForward(p):
			s.catchUp(patiently)
			wrong = s.checkScope(p, value)
		case p.group != nil && s.lacks(p.group) == "":
			replicated[p.group], wrong = p.group.Parse(value)
		case p.set != nil:
			apply, wrong = p.set(s, value)
		case p.group != nil:
			wrong = s.lacks(p.group)
		case p.fits == nil && p.get(s) != string(value):
			wrong = p.immutable()
		}
		if wrong == "" && p.fits != nil {
			wrong = p.fits(s, value)
		}
		if wrong != "" {
			c.Fail(fmt.Sprintf("ERR CONFIG SET failed (possibly related to argument '%s') - %s", name, p.explain(typed, wrong)))
			return
		}
		seen[p], changes = true, append(changes, apply)
		if p.edit != nil {
			edits = append(edits, p.edit(string(value)))
		}
		if p.logged != nil && s.cannotFollow() == "" {
			commands = append(commands, p.logged(string(value)))
		}
	}
	if len(edits)+len(replicated) > 0 {
		s.awaitFiles(c)
	}
	for _, edit := range edits {
		reply := c.EditUsers(kv.ForConfigSet, edit)
		if reply.Err() != nil {
			c.Fail(string(reply.Str))
			return
		}
	}
	for _, command := range commands {
		reply := c.AskLeader(kv.ForConfigSet, command)
		if reply.Err() != nil {
			c.Fail(string(reply.Str))
			return
		}
	}
	if len(replicated) > 0 { // before the settings of the member, which cannot fail
		reply := s.replicateSettings(c, replicated)
		if reply.Err() != nil {
			c.Fail(string(reply.Str))
			return
		}
	}
	for _, apply := range changes {
		apply()
	}
	for p := range seen {
		s.changed.set(p.name, "")
	}
	s.Host.EnforceLimits()
	replyOK(c)
}

func (s *Service) configResetStat(c Conn, _ [][]byte) {
	s.Metrics.Reset()
	s.Traffic.Reset()
	s.Replicas.ResetCounts()
	s.Router.Migrated.In.Store(0)
	s.Router.Migrated.Out.Store(0)
	s.Node.ResetExcess()
	if !s.opts.Shardmaster() {
		_ = s.Node.Do(func(r *replica.Replica) { node.StoreOf(r).ResetCounts() })
	}
	replyOK(c)
}
