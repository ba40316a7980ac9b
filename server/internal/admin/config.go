package admin

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/settings"
	"diskv/server/node"
)

// configCommands implement CONFIG.
var configCommands = container(&kv.Spec{Name: "config", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "2.0.0",
	Complexity: "O(N) where N is the number of settings", Summary: "Shows and changes settings."}, nil,
	Subcommand{Name: "get", Arity: -3, Since: "2.0.0", Summary: "Shows settings.", Run: (*Service).configGet, Usage: []string{
		"GET <pattern>", "    Return parameters matching the glob-like <pattern> and their values."}},
	Subcommand{Name: "set", Arity: -4, Since: "2.0.0", Summary: "Changes settings, all of them or none.", Run: (*Service).configSet, Usage: []string{
		"SET <directive> <value>", "    Set the configuration <directive> to <value>."}},
	Subcommand{Name: "resetstat", Arity: 2, Since: "2.0.0", Summary: "Starts the statistics anew.", Run: (*Service).configResetStat, Usage: []string{
		"RESETSTAT", "    Reset statistics reported by the INFO command."}},
	Subcommand{Name: "rewrite", Arity: 2, Since: "2.8.0", Summary: "Is refused: there is no file of settings.", Run: (*Service).configRewrite, Usage: []string{
		"REWRITE", "    Rewrite the configuration file."}},
)

// setting is a parameter of CONFIG GET. Parameters have the names of diskvd's flags,
// and the names that Redis gives to the same settings.
type setting struct {
	name, alias string
	hidden      bool // no pattern matches it
	get         func(s *Service) string
	// set checks a value. It returns a function that applies the value, or the reason
	// for a refusal. It is nil for a setting that cannot change while the process runs.
	set func(s *Service, value []byte) (apply func(), wrong string)
	// group, if not nil, replaces set from its feature level on: the value goes through the log.
	group *kv.GroupSetting
	// edit, if not nil, returns the edit of the users for a value that set has accepted.
	edit   func(value string) [][]byte
	secret bool // the slow log hides the value
}

// allSettings holds the settings in the order of CONFIG GET.
var allSettings = slices.Concat(memberSettings, accessSettings, groupSettings(), inertSettings)

var memberSettings = []setting{
	{name: "advertise", get: func(s *Service) string { return s.opts.Advertise }},
	{name: "archive", get: func(s *Service) string { return s.opts.Archive }},
	{name: "archive-retention", get: func(s *Service) string { return s.opts.ArchiveRetention.String() }},
	{name: "bind", get: func(s *Service) string { host, _ := s.Host.HostPort(s.Router.Addr()); return host }},
	{name: "bootstrap", get: func(s *Service) string { return yesNo(s.opts.Bootstrap) }},
	variable("client-query-buffer-limit", kv.SizeSyntax(1<<20, math.MaxInt64), func(s *Service) *atomic.Int64 { return &s.Settings.QueryBuffer }),
	{name: "cluster-enabled", get: func(s *Service) string { return yesNo(s.Host.Clustered()) }},
	{name: "command-timeout", get: func(s *Service) string { return s.opts.CommandTimeout.String() }},
	{name: "daemonize", get: fixed("no")},
	{name: "databases", get: func(s *Service) string { return strconv.Itoa(s.Host.Databases()) }},
	{name: "dir", get: func(s *Service) string { return s.opts.Dir }},
	{name: "election-timeout", get: func(s *Service) string { return s.opts.Replica.ElectionTimeout.String() }},
	{name: "enable-debug-command", get: func(s *Service) string { return s.opts.DebugCommand }},
	{name: "forward", get: func(s *Service) string { return yesNo(s.opts.Forward) }},
	{name: "group", get: func(s *Service) string { return strconv.FormatUint(s.opts.Group, 10) }},
	{name: "http", get: func(s *Service) string { return s.opts.HTTP }},
	{name: "index", get: func(s *Service) string { return strconv.Itoa(s.opts.Index) }},
	variable("latency-monitor-threshold", anyCount, func(s *Service) *atomic.Int64 { return &s.Latency.Threshold }),
	{name: "listen", get: func(s *Service) string { return s.opts.Listen }},
	{name: "max-clients", get: getMaxClients, set: setMaxClients},
	{name: "max-memory", get: func(s *Service) string { return strconv.FormatInt(s.opts.MaxMemoryBytes, 10) }},
	{name: "max-value-bytes", get: (*Service).valueLimit},
	{name: "maxclients", get: getMaxClients, set: setMaxClients},
	{name: "maxmemory-clients", get: func(s *Service) string { return anySize.Format(s.Settings.ClientMemory.Load()) }, set: setClientMemory},
	{name: "min-free-bytes", get: func(s *Service) string { return strconv.FormatInt(s.opts.MinFreeBytes, 10) }},
	variable("min-replicas-max-lag", anyCount, func(s *Service) *atomic.Int64 { return &s.Settings.MaxLag }).or("min-slaves-max-lag"),
	variable("min-replicas-to-write", anyCount, func(s *Service) *atomic.Int64 { return &s.Settings.MinReplicas }).or("min-slaves-to-write"),
	{name: "peers", get: func(s *Service) string {
		if s.opts.Single() {
			return ""
		}
		return strings.Join(s.opts.Peers, ",")
	}},
	{name: "port", get: getPort, set: setPort},
	{name: "pprof", get: func(s *Service) string { return yesNo(s.opts.Pprof) }},
	{name: "proto-max-bulk-len", get: (*Service).valueLimit},
	{name: "reply-timeout", get: func(s *Service) string { return s.opts.ReplyTimeout.String() }},
	{name: "replicaof", get: fixed("")},
	{name: "slaveof", get: fixed("")},
	{name: "sentinel-listen", get: func(s *Service) string { return s.opts.SentinelListen }},
	{name: "sentinel-name", get: func(s *Service) string { return s.opts.SentinelName }},
	{name: "shardmasters", get: func(s *Service) string { return strings.Join(s.opts.Shardmasters, ",") }},
	{name: "shutdown-timeout", get: func(s *Service) string { return s.opts.ShutdownTimeout.String() }},
	{name: "upgrade-delay", get: func(s *Service) string { return s.opts.Replica.UpgradeDelay.String() }},
	{name: "slow-sync", get: func(s *Service) string { return s.opts.SlowSync.String() }},
	variable("slowlog-log-slower-than", kv.IntegerSyntax(-1, math.MaxInt64), func(s *Service) *atomic.Int64 { return &s.Metrics.SlowLog.Threshold }),
	{name: "slowlog-max-len",
		get: func(s *Service) string { _, limit := s.Metrics.SlowLog.Size(); return strconv.Itoa(limit) },
		set: number(0, maxSlowlog, func(s *Service, v int64) { s.Metrics.SlowLog.Resize(int(v)) })},
	{name: "snapshot-min-bytes", get: func(s *Service) string { return strconv.FormatInt(s.opts.Replica.SnapshotMinBytes, 10) }},
	{name: "timeout", get: fixed("0")},
	variable("tracking-table-max-keys", anyCount, func(s *Service) *atomic.Int64 { return &s.Settings.TrackedKeys }),
}

func fixed(value string) func(*Service) string { return func(*Service) string { return value } }

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// parsed returns the set function of a setting with a syntax.
func parsed(syntax kv.Syntax, apply func(s *Service, v int64)) func(*Service, []byte) (func(), string) {
	return func(s *Service, value []byte) (func(), string) {
		v, wrong := syntax.Parse(value)
		return func() { apply(s, v) }, wrong
	}
}

// variable returns a setting that is one number of the server.
func variable(name string, syntax kv.Syntax, of func(*Service) *atomic.Int64) setting {
	return setting{name: name, get: func(s *Service) string { return syntax.Format(of(s).Load()) },
		set: parsed(syntax, func(s *Service, v int64) { of(s).Store(v) })}
}

// number returns the set function of an integer setting with bounds.
func number(low, high int64, apply func(s *Service, v int64)) func(*Service, []byte) (func(), string) {
	return parsed(kv.IntegerSyntax(low, high), apply)
}

func getPort(s *Service) string {
	_, port := s.Host.HostPort(s.Router.Addr())
	return strconv.Itoa(port)
}

func setPort(s *Service, value []byte) (func(), string) {
	if string(value) != getPort(s) {
		return nil, "Unable to listen on this port, because a member is known by its address: restart it with --listen"
	}
	return func() {}, ""
}

func getMaxClients(s *Service) string { return strconv.FormatInt(s.Settings.MaxClients.Load(), 10) }

func setMaxClients(s *Service, value []byte) (func(), string) {
	apply, wrong := number(1, math.MaxUint32, func(s *Service, v int64) { s.Settings.MaxClients.Store(v) })(s, value)
	if wrong != "" {
		return nil, wrong
	}
	want, _ := resp.ParseInt(value)
	if can := s.Host.FittingClients(want); can < want {
		return nil, fmt.Sprintf("The operating system is not able to handle the specified number of clients, try with %d", can)
	}
	return apply, ""
}

func (s *Service) configGet(c Conn, args [][]byte) {
	var out []byte
	n := 0
	for _, p := range allSettings {
		for _, name := range []string{p.name, p.alias} {
			if shown, ok := p.matches(name, args[2:]); ok && (p.group == nil || p.set != nil || !s.opts.Shardmaster()) {
				out = resp.AppendBulkString(resp.AppendBulkString(out, shown), p.get(s))
				n++
			}
		}
	}
	c.Reply(append(resp.AppendMap(nil, n), out...))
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

// findSetting returns the setting with a name or alias, or nil.
func findSetting(name string) *setting {
	for i := range allSettings {
		if p := &allSettings[i]; name != "" && (p.name == name || p.alias == name) {
			return p
		}
	}
	return nil
}

func (s *Service) configSet(c Conn, args [][]byte) {
	if len(args)%2 != 0 {
		c.Fail(errSyntax)
		return
	}
	var changes []func()
	var edits [][][]byte
	replicated := make(map[*kv.GroupSetting]int64)
	var unloggedMemory []byte // the value of maxmemory, if the group cannot log it
	seen := make(map[*setting]bool)
	for i := 2; i < len(args); i += 2 {
		name, value := strings.ToLower(string(args[i][:min(len(args[i]), 128)])), args[i+1]
		p, apply, wrong := findSetting(name), func() {}, ""
		switch {
		case p == nil:
			c.Fail("ERR Unknown option or number of arguments for CONFIG SET - '" + name + "'")
			return
		case seen[p]:
			wrong = "duplicate parameter"
		case p.group != nil && s.lacks(p.group) == "":
			replicated[p.group], wrong = p.group.Parse(value)
		case p.set != nil:
			apply, wrong = p.set(s, value)
			if p.name == settings.MaxMemory {
				unloggedMemory = value
			}
		case p.group != nil:
			wrong = s.lacks(p.group)
		case p.get(s) != string(value):
			wrong = "can't set immutable config"
		}
		if wrong != "" {
			c.Fail(fmt.Sprintf("ERR CONFIG SET failed (possibly related to argument '%s') - %s", name, wrong))
			return
		}
		seen[p], changes = true, append(changes, apply)
		if p.edit != nil {
			edits = append(edits, p.edit(string(value)))
		}
	}
	for _, edit := range edits {
		reply := c.EditUsers(kv.ForConfigSet, edit)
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
	if unloggedMemory != nil {
		refusal := s.capLeader(c, unloggedMemory)
		if refusal != "" {
			c.Fail(refusal)
			return
		}
	}
	for _, apply := range changes {
		apply()
	}
	s.Host.EnforceLimits()
	replyOK(c)
}

func (s *Service) configResetStat(c Conn, _ [][]byte) {
	s.Metrics.Reset()
	s.Traffic.Reset()
	if !s.opts.Shardmaster() {
		_ = s.Node.Do(func(r *replica.Replica) { node.StoreOf(r).ResetCounts() })
	}
	replyOK(c)
}

func (s *Service) configRewrite(c Conn, _ [][]byte) {
	c.Fail("ERR The server is running without a config file")
}

// setClientMemory sets maxmemory-clients, in bytes or in percent of --max-memory.
func setClientMemory(s *Service, value []byte) (apply func(), wrong string) {
	size, wrong := anySize.Parse(value)
	if digits, ok := bytes.CutSuffix(value, []byte("%")); ok {
		if percent, ok := resp.ParseInt(digits); ok && percent > 100 {
			wrong = "percentage argument must be less or equal to 100"
		} else if ok && percent >= 0 {
			size, wrong = s.opts.MaxMemoryBytes/100*percent, ""
		}
	}
	return func() { s.Settings.ClientMemory.Store(size) }, wrong
}

// valueLimit returns the limit on values at the group's feature level.
func (s *Service) valueLimit() string { return strconv.Itoa(s.opts.ValueLimit(s.Router.View().Level)) }
