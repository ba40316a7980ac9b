package redis

import (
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

// configHandlers implement CONFIG.
var configHandlers = container(&kv.Spec{Name: "config", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "2.0.0",
	Complexity: "O(N) where N is the number of settings", Summary: "Shows and changes settings."}, nil,
	subcommand{name: "get", arity: -3, since: "2.0.0", summary: "Shows settings.", run: configGet, usage: []string{
		"GET <pattern>", "    Return parameters matching the glob-like <pattern> and their values."}},
	subcommand{name: "set", arity: -4, since: "2.0.0", summary: "Changes settings, all of them or none.", run: configSet, usage: []string{
		"SET <directive> <value>", "    Set the configuration <directive> to <value>."}},
	subcommand{name: "resetstat", arity: 2, since: "2.0.0", summary: "Starts the statistics anew.", run: configResetStat, usage: []string{
		"RESETSTAT", "    Reset statistics reported by the INFO command."}},
	subcommand{name: "rewrite", arity: 2, since: "2.8.0", summary: "Is refused: there is no file of settings.", run: configRewrite, usage: []string{
		"REWRITE", "    Rewrite the configuration file."}},
)

// setting is a parameter of CONFIG GET. Parameters have the names of diskvd's flags,
// and the names that Redis gives to the same settings.
type setting struct {
	name, alias string
	hidden      bool // no pattern matches it
	get         func(srv *Server) string
	// set checks a value. It returns a function that applies the value, or the reason
	// for a refusal. It is nil for a setting that cannot change while the process runs.
	set func(srv *Server, value []byte) (apply func(), wrong string)
	// group, if not nil, replaces set from its feature level on: the value goes through the log.
	group *kv.GroupSetting
	// edit, if not nil, returns the edit of the users for a value that set has accepted.
	edit   func(value string) [][]byte
	secret bool // the slow log hides the value
}

// allSettings are in the order of CONFIG GET.
var allSettings = slices.Concat(memberSettings, accessSettings, groupSettings(), inertSettings)

var memberSettings = []setting{
	{name: "advertise", get: func(srv *Server) string { return srv.opts.Advertise }},
	{name: "archive", get: func(srv *Server) string { return srv.opts.Archive }},
	{name: "archive-retention", get: func(srv *Server) string { return srv.opts.ArchiveRetention.String() }},
	{name: "bind", get: func(srv *Server) string { host, _ := hostPort(srv.router.Addr()); return host }},
	{name: "bootstrap", get: func(srv *Server) string { return yesNo(srv.opts.Bootstrap) }},
	variable("client-query-buffer-limit", kv.SizeSyntax(1<<20, math.MaxInt64), func(srv *Server) *atomic.Int64 { return &srv.settings.QueryBuffer }),
	{name: "cluster-enabled", get: func(srv *Server) string { return yesNo(srv.clustered()) }},
	{name: "command-timeout", get: func(srv *Server) string { return srv.opts.CommandTimeout.String() }},
	{name: "daemonize", get: fixed("no")},
	{name: "databases", get: func(srv *Server) string { return strconv.Itoa(srv.databases()) }},
	{name: "dir", get: func(srv *Server) string { return srv.opts.Dir }},
	{name: "election-timeout", get: func(srv *Server) string { return srv.opts.Replica.ElectionTimeout.String() }},
	{name: "enable-debug-command", get: func(srv *Server) string { return srv.opts.DebugCommand }},
	{name: "forward", get: func(srv *Server) string { return yesNo(srv.opts.Forward) }},
	{name: "group", get: func(srv *Server) string { return strconv.FormatUint(srv.opts.Group, 10) }},
	{name: "http", get: func(srv *Server) string { return srv.opts.HTTP }},
	{name: "index", get: func(srv *Server) string { return strconv.Itoa(srv.opts.Index) }},
	variable("latency-monitor-threshold", anyCount, func(srv *Server) *atomic.Int64 { return &srv.latency.Threshold }),
	{name: "listen", get: func(srv *Server) string { return srv.opts.Listen }},
	{name: "max-clients", get: getMaxClients, set: setMaxClients},
	{name: "max-memory", get: func(srv *Server) string { return strconv.FormatInt(srv.opts.MaxMemoryBytes, 10) }},
	{name: "max-value-bytes", get: func(srv *Server) string { return strconv.Itoa(srv.opts.MaxValueBytes) }},
	{name: "maxclients", get: getMaxClients, set: setMaxClients},
	{name: "maxmemory-clients", get: func(srv *Server) string { return anySize.Format(srv.settings.ClientMemory.Load()) }, set: setClientMemory},
	{name: "min-free-bytes", get: func(srv *Server) string { return strconv.FormatInt(srv.opts.MinFreeBytes, 10) }},
	variable("min-replicas-max-lag", anyCount, func(srv *Server) *atomic.Int64 { return &srv.settings.MaxLag }).or("min-slaves-max-lag"),
	variable("min-replicas-to-write", anyCount, func(srv *Server) *atomic.Int64 { return &srv.settings.MinReplicas }).or("min-slaves-to-write"),
	{name: "peers", get: func(srv *Server) string {
		if srv.opts.Single() {
			return ""
		}
		return strings.Join(srv.opts.Peers, ",")
	}},
	{name: "port", get: getPort, set: setPort},
	{name: "pprof", get: func(srv *Server) string { return yesNo(srv.opts.Pprof) }},
	{name: "proto-max-bulk-len", get: func(srv *Server) string { return strconv.Itoa(srv.opts.MaxValueBytes) }},
	{name: "reply-timeout", get: func(srv *Server) string { return srv.opts.ReplyTimeout.String() }},
	{name: "replicaof", get: fixed("")},
	{name: "slaveof", get: fixed("")},
	{name: "sentinel-name", get: func(srv *Server) string { return srv.opts.SentinelName }},
	{name: "shardmasters", get: func(srv *Server) string { return strings.Join(srv.opts.Shardmasters, ",") }},
	{name: "shutdown-timeout", get: func(srv *Server) string { return srv.opts.ShutdownTimeout.String() }},
	{name: "upgrade-delay", get: func(srv *Server) string { return srv.opts.Replica.UpgradeDelay.String() }},
	{name: "slow-sync", get: func(srv *Server) string { return srv.opts.SlowSync.String() }},
	variable("slowlog-log-slower-than", kv.IntegerSyntax(-1, math.MaxInt64), func(srv *Server) *atomic.Int64 { return &srv.metrics.SlowLog.Threshold }),
	{name: "slowlog-max-len",
		get: func(srv *Server) string { _, limit := srv.metrics.SlowLog.Size(); return strconv.Itoa(limit) },
		set: number(0, maxSlowlog, func(srv *Server, v int64) { srv.metrics.SlowLog.Resize(int(v)) })},
	{name: "snapshot-min-bytes", get: func(srv *Server) string { return strconv.FormatInt(srv.opts.Replica.SnapshotMinBytes, 10) }},
	{name: "timeout", get: fixed("0")},
	variable("tracking-table-max-keys", anyCount, func(srv *Server) *atomic.Int64 { return &srv.settings.TrackedKeys }),
}

func fixed(value string) func(*Server) string { return func(*Server) string { return value } }

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// parsed returns the set function of a setting with a syntax.
func parsed(syntax kv.Syntax, apply func(srv *Server, v int64)) func(*Server, []byte) (func(), string) {
	return func(srv *Server, value []byte) (func(), string) {
		v, wrong := syntax.Parse(value)
		return func() { apply(srv, v) }, wrong
	}
}

// variable returns a setting that is one number of the server.
func variable(name string, syntax kv.Syntax, of func(*Server) *atomic.Int64) setting {
	return setting{name: name, get: func(srv *Server) string { return syntax.Format(of(srv).Load()) },
		set: parsed(syntax, func(srv *Server, v int64) { of(srv).Store(v) })}
}

// number returns the set function of an integer setting with bounds.
func number(low, high int64, apply func(srv *Server, v int64)) func(*Server, []byte) (func(), string) {
	return parsed(kv.IntegerSyntax(low, high), apply)
}

func getPort(srv *Server) string {
	_, port := hostPort(srv.router.Addr())
	return strconv.Itoa(port)
}

func setPort(srv *Server, value []byte) (func(), string) {
	if string(value) != getPort(srv) {
		return nil, "Unable to listen on this port, because a member is known by its address: restart it with --listen"
	}
	return func() {}, ""
}

func getMaxClients(srv *Server) string { return strconv.FormatInt(srv.settings.MaxClients.Load(), 10) }

func setMaxClients(srv *Server, value []byte) (func(), string) {
	apply, wrong := number(1, math.MaxUint32, func(srv *Server, v int64) { srv.settings.MaxClients.Store(v) })(srv, value)
	if wrong != "" {
		return nil, wrong
	}
	want, _ := resp.ParseInt(value)
	if can := fittingClients(want); can < want {
		return nil, fmt.Sprintf("The operating system is not able to handle the specified number of clients, try with %d", can)
	}
	return apply, ""
}

func configGet(c *client, args [][]byte) {
	var out []byte
	n := 0
	for _, s := range allSettings {
		for _, name := range []string{s.name, s.alias} {
			if shown, ok := s.matches(name, args[2:]); ok && (s.group == nil || s.set != nil || !c.server.opts.Shardmaster()) {
				out = resp.AppendBulkString(resp.AppendBulkString(out, shown), s.get(c.server))
				n++
			}
		}
	}
	c.reply(append(resp.AppendMap(nil, n), out...))
}

// matches reports whether a pattern selects one of the setting's names. As in Redis, an
// exact name keeps the client's spelling.
func (s *setting) matches(name string, patterns [][]byte) (shown string, ok bool) {
	for _, pattern := range patterns {
		switch lower := strings.ToLower(string(pattern)); {
		case name == "":
		case lower == name:
			return string(pattern), true
		case !s.hidden && kv.Match([]byte(lower), []byte(name)):
			return name, true
		}
	}
	return "", false
}

// findSetting returns the setting with a name or alias, or nil.
func findSetting(name string) *setting {
	for i := range allSettings {
		if s := &allSettings[i]; name != "" && (s.name == name || s.alias == name) {
			return s
		}
	}
	return nil
}

func configSet(c *client, args [][]byte) {
	if len(args)%2 != 0 {
		c.fail(errSyntax)
		return
	}
	var changes []func()
	var edits [][][]byte
	replicated := make(map[*kv.GroupSetting]int64)
	var unloggedMemory []byte // the value of maxmemory, if the group cannot log it
	seen := make(map[*setting]bool)
	for i := 2; i < len(args); i += 2 {
		name, value := strings.ToLower(string(args[i][:min(len(args[i]), 128)])), args[i+1]
		s, apply, wrong := findSetting(name), func() {}, ""
		switch {
		case s == nil:
			c.fail("ERR Unknown option or number of arguments for CONFIG SET - '" + name + "'")
			return
		case seen[s]:
			wrong = "duplicate parameter"
		case s.group != nil && c.server.lacks(s.group) == "":
			replicated[s.group], wrong = s.group.Parse(value)
		case s.set != nil:
			apply, wrong = s.set(c.server, value)
			if s.name == settings.MaxMemory {
				unloggedMemory = value
			}
		case s.group != nil:
			wrong = c.server.lacks(s.group)
		case s.get(c.server) != string(value):
			wrong = "can't set immutable config"
		}
		if wrong != "" {
			c.fail(fmt.Sprintf("ERR CONFIG SET failed (possibly related to argument '%s') - %s", name, wrong))
			return
		}
		seen[s], changes = true, append(changes, apply)
		if s.edit != nil {
			edits = append(edits, s.edit(string(value)))
		}
	}
	for _, edit := range edits {
		if reply := c.editUsers(kv.ForConfigSet, edit); reply.Err() != nil {
			c.fail(string(reply.Str))
			return
		}
	}
	if len(replicated) > 0 { // before the settings of the member, which cannot fail
		if reply := c.replicateSettings(replicated); reply.Err() != nil {
			c.fail(string(reply.Str))
			return
		}
	}
	if unloggedMemory != nil {
		if refusal := c.capLeader(unloggedMemory); refusal != "" {
			c.fail(refusal)
			return
		}
	}
	for _, apply := range changes {
		apply()
	}
	_ = c.server.node.Do(c.server.countReplicas) // this round of the loop also enforces the other new limits
	c.ok()
}

func configResetStat(c *client, _ [][]byte) {
	c.server.metrics.Reset()
	c.server.traffic.Reset()
	if !c.server.opts.Shardmaster() {
		_ = c.server.node.Do(func(r *replica.Replica) { node.StoreOf(r).ResetCounts() })
	}
	c.ok()
}

func configRewrite(c *client, _ [][]byte) { c.fail("ERR The server is running without a config file") }
