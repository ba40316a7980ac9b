package redis

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/replica"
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
	name string
	get  func(srv *Server) string
	// set checks a value. It returns a function that applies the value, or the reason
	// for a refusal. It is nil for a setting that cannot change while the process runs.
	set func(srv *Server, value []byte) (apply func(), wrong string)
	// replicate, if not nil, sends a checked value through the log, and returns the reply.
	replicate func(c *client, value []byte) resp.Value
}

// settings are in the order of CONFIG GET.
var settings = []setting{
	{name: "advertise", get: func(srv *Server) string { return srv.opts.Advertise }},
	{name: "appendfsync", get: fixed("always")},
	{name: "appendonly", get: fixed("yes")},
	{name: "bind", get: func(srv *Server) string { host, _ := hostPort(srv.router.Addr()); return host }},
	{name: "bootstrap", get: func(srv *Server) string { return yesNo(srv.opts.Bootstrap) }},
	{name: "cluster-enabled", get: func(srv *Server) string { return yesNo(srv.clustered()) }},
	{name: "command-timeout", get: func(srv *Server) string { return srv.opts.CommandTimeout.String() }},
	{name: "daemonize", get: fixed("no")},
	{name: "databases", get: func(srv *Server) string { return strconv.Itoa(srv.databases()) }},
	{name: "dir", get: func(srv *Server) string { return srv.opts.Dir }},
	{name: "election-timeout", get: func(srv *Server) string { return srv.opts.Replica.ElectionTimeout.String() }},
	{name: "forward", get: func(srv *Server) string { return yesNo(srv.opts.Forward) }},
	{name: "group", get: func(srv *Server) string { return strconv.FormatUint(srv.opts.Group, 10) }},
	{name: "http", get: func(srv *Server) string { return srv.opts.HTTP }},
	{name: "index", get: func(srv *Server) string { return strconv.Itoa(srv.opts.Index) }},
	{name: "latency-monitor-threshold",
		get: func(srv *Server) string { return strconv.FormatInt(srv.latency.threshold.Load(), 10) },
		set: number(0, math.MaxInt64, func(srv *Server, v int64) { srv.latency.threshold.Store(v) })},
	{name: "listen", get: func(srv *Server) string { return srv.opts.Listen }},
	{name: "max-clients", get: getMaxClients, set: setMaxClients},
	{name: "max-memory", get: func(srv *Server) string { return strconv.FormatInt(srv.opts.MaxMemoryBytes, 10) }},
	{name: "max-value-bytes", get: func(srv *Server) string { return strconv.Itoa(srv.opts.MaxValueBytes) }},
	{name: "maxclients", get: getMaxClients, set: setMaxClients},
	{name: "maxmemory", get: getStateLimit, set: setStateLimit},
	{name: "maxmemory-clients", get: func(srv *Server) string {
		return strconv.FormatInt(srv.partial.limit+srv.unsent.limit+srv.pushed.limit, 10)
	}},
	{name: "maxmemory-policy", get: fixed("noeviction")},
	{name: "min-free-bytes", get: func(srv *Server) string { return strconv.FormatInt(srv.opts.MinFreeBytes, 10) }},
	{name: "notify-keyspace-events", get: getEvents, set: checkEvents, replicate: replicateEvents},
	{name: "peers", get: func(srv *Server) string {
		if srv.opts.Single() {
			return ""
		}
		return strings.Join(srv.opts.Peers, ",")
	}},
	{name: "port", get: func(srv *Server) string { _, port := hostPort(srv.router.Addr()); return strconv.Itoa(port) }},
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
	{name: "slowlog-log-slower-than",
		get: func(srv *Server) string { return strconv.FormatInt(srv.slowlog.threshold.Load(), 10) },
		set: number(-1, math.MaxInt64, func(srv *Server, v int64) { srv.slowlog.threshold.Store(v) })},
	{name: "slowlog-max-len",
		get: func(srv *Server) string { return strconv.FormatInt(srv.slowlog.most.Load(), 10) },
		set: number(0, maxSlowlog, func(srv *Server, v int64) { srv.slowlog.resize(v) })},
	{name: "snapshot-min-bytes", get: func(srv *Server) string { return strconv.FormatInt(srv.opts.Replica.SnapshotMinBytes, 10) }},
	{name: "timeout", get: fixed("0")},
	{name: "tracking-table-max-keys",
		get: func(srv *Server) string { return strconv.FormatInt(srv.tracking.limit.Load(), 10) },
		set: number(0, math.MaxInt64, func(srv *Server, v int64) { srv.tracking.limit.Store(v) })},

	inert("activedefrag", "no"), inert("busy-reply-threshold", "5000"), inert("hz", "10"), inert("lazyfree-lazy-expire", "no"),
	inert("lazyfree-lazy-user-del", "no"), inert("lua-time-limit", "5000"), inert("maxmemory-samples", "5"),
	inert("repl-backlog-size", "1048576"), inert("save", ""), inert("stop-writes-on-bgsave-error", "no"),
}

// inert returns a setting that tunes a mechanism of Redis which diskv lacks. A program
// may set it and read it back. No promise to a client depends on it.
func inert(name, initial string) setting {
	return setting{name: name, get: func(srv *Server) string {
		value, _ := srv.inert.LoadOrStore(name, initial)
		return value.(string)
	}, set: func(srv *Server, value []byte) (func(), string) {
		if len(value) > maxName {
			return nil, "argument is too long"
		}
		return func() { srv.inert.Store(name, string(value)) }, ""
	}}
}

func fixed(value string) func(*Server) string { return func(*Server) string { return value } }

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

const errNoInteger = "argument couldn't be parsed into an integer"

// number returns the set function of an integer setting with bounds.
func number(low, high int64, apply func(srv *Server, v int64)) func(*Server, []byte) (func(), string) {
	return func(srv *Server, value []byte) (func(), string) {
		v, ok := resp.ParseInt(value)
		switch {
		case !ok:
			return nil, errNoInteger
		case v < low || v > high:
			return nil, fmt.Sprintf("argument must be between %d and %d inclusive", low, high)
		}
		return func() { apply(srv, v) }, ""
	}
}

// getStateLimit returns the memory limit of the state in bytes, as INFO does.
func getStateLimit(srv *Server) string {
	var limit int64
	_ = srv.node.Do(func(r *replica.Replica) { _, limit = r.Memory() })
	return strconv.FormatInt(limit, 10)
}

// memoryUnits are the suffixes of sizes in the settings of Redis.
var memoryUnits = map[string]int64{"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20, "g": 1e9, "gb": 1 << 30}

// setStateLimit lowers the limit that follows from --max-memory. 0 restores it.
func setStateLimit(srv *Server, value []byte) (func(), string) {
	digits := bytes.TrimRightFunc(value, unicode.IsLetter)
	n, ok := resp.ParseInt(digits)
	unit := memoryUnits[strings.ToLower(string(value[len(digits):]))]
	if !ok || n < 0 || unit == 0 || n > math.MaxInt64/unit {
		return nil, "argument must be a memory value"
	}
	return func() { srv.node.CapMemory(n * unit) }, ""
}

func getMaxClients(srv *Server) string { return strconv.FormatInt(srv.maxClients.Load(), 10) }

func setMaxClients(srv *Server, value []byte) (func(), string) {
	apply, wrong := number(1, math.MaxUint32, func(srv *Server, v int64) { srv.maxClients.Store(v) })(srv, value)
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
	for _, s := range settings {
		for _, pattern := range args[2:] {
			if kv.Match([]byte(strings.ToLower(string(pattern))), []byte(s.name)) {
				name := s.name
				if strings.EqualFold(string(pattern), name) {
					name = string(pattern) // as Redis does
				}
				out = resp.AppendBulkString(out, name)
				out = resp.AppendBulkString(out, s.get(c.server))
				n++
				break
			}
		}
	}
	c.reply(append(resp.AppendMap(nil, n), out...))
}

func configSet(c *client, args [][]byte) {
	if len(args)%2 != 0 {
		c.fail(errSyntax)
		return
	}
	refuse := func(name, why string) {
		c.fail(fmt.Sprintf("ERR CONFIG SET failed (possibly related to argument '%s') - %s", name, why))
	}
	var changes []func()
	var replicated []func() resp.Value
	seen := make(map[string]bool)
	for i := 2; i < len(args); i += 2 {
		name := strings.ToLower(string(args[i][:min(len(args[i]), 128)]))
		var s *setting
		for j := range settings {
			if settings[j].name == name {
				s = &settings[j]
			}
		}
		switch {
		case s == nil:
			c.fail("ERR Unknown option or number of arguments for CONFIG SET - '" + name + "'")
			return
		case s.set == nil && s.get(c.server) == string(args[i+1]):
			continue
		case s.set == nil:
			refuse(name, "can't set immutable config")
			return
		case seen[name]:
			refuse(name, "duplicate parameter")
			return
		}
		seen[name] = true
		apply, wrong := s.set(c.server, args[i+1])
		if wrong != "" {
			refuse(name, wrong)
			return
		}
		changes = append(changes, apply)
		if s.replicate != nil {
			replicated = append(replicated, func() resp.Value { return s.replicate(c, args[i+1]) })
		}
	}
	for _, replicate := range replicated { // first, because only they can still fail
		if reply := replicate(); reply.Err() != nil {
			c.fail(string(reply.Str))
			return
		}
	}
	for _, apply := range changes {
		apply()
	}
	c.ok()
}

func configResetStat(c *client, _ [][]byte) {
	c.server.metrics.Reset()
	c.server.traffic.reset()
	if !c.server.opts.Shardmaster() {
		_ = c.server.node.Do(func(r *replica.Replica) { node.StoreOf(r).ResetExpired() })
	}
	c.ok()
}

func configRewrite(c *client, _ [][]byte) { c.fail("ERR The server is running without a config file") }
