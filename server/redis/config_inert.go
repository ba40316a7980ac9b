package redis

import (
	"math"

	"diskv/kv"
)

// Frequent syntaxes of settings.
var (
	noOrYes  = kv.ChoiceSyntax("no", "yes")
	anyCount = kv.IntegerSyntax(0, math.MaxInt64)
	anySize  = kv.SizeSyntax(0, math.MaxInt64)
)

// inertSettings tune mechanisms of Redis which diskv lacks. A program may set them. No
// promise to a client depends on them.
var inertSettings = []setting{
	alwaysSafe("appendfsync", "always", kv.ChoiceSyntax("everysec", "always", "no")),
	alwaysSafe("appendonly", "yes", noOrYes),
	alwaysSafe("sanitize-dump-payload", "yes", kv.ChoiceSyntax("no", "yes", "clients")),

	inert("activedefrag", "no", noOrYes),
	inert("activerehashing", "yes", noOrYes),
	inert("aof-use-rdb-preamble", "yes", noOrYes),
	inert("auto-aof-rewrite-min-size", "67108864", anySize),
	inert("auto-aof-rewrite-percentage", "100", anyCount),
	inert("busy-reply-threshold", "5000", anyCount).or("lua-time-limit"),
	inert("dynamic-hz", "yes", noOrYes),
	inert("hz", "10", anyCount),
	inert("key-load-delay", "0", anyCount).hide(),
	inert("lazyfree-lazy-eviction", "no", noOrYes),
	inert("lazyfree-lazy-expire", "no", noOrYes),
	inert("lazyfree-lazy-server-del", "no", noOrYes),
	inert("lazyfree-lazy-user-del", "no", noOrYes),
	inert("lazyfree-lazy-user-flush", "no", noOrYes),
	inert("list-compress-depth", "0", anyCount),
	inert("list-max-listpack-size", "-2", kv.IntegerSyntax(math.MinInt32, math.MaxInt32)).or("list-max-ziplist-size"),
	inert("maxmemory-samples", "5", anyCount),
	inert("rdb-key-save-delay", "0", anyCount).hide(),
	inert("rdbcompression", "yes", noOrYes),
	inert("repl-backlog-size", "1048576", anySize),
	inert("repl-ping-replica-period", "10", anyCount).or("repl-ping-slave-period"),
	inert("replica-priority", "100", anyCount).or("slave-priority"),
	inert("replica-read-only", "yes", noOrYes).or("slave-read-only"),
	inert("replica-serve-stale-data", "yes", noOrYes).or("slave-serve-stale-data"),
	inert("stop-writes-on-bgsave-error", "no", noOrYes),
	{name: "read", get: fixed("quorum")}, // the release before 0.1 also had "lease"
	{name: "save", get: inertValue("save", ""), set: func(srv *Server, value []byte) (func(), string) {
		if len(value) > maxName {
			return nil, "argument is too long"
		}
		return func() { srv.inert.Store("save", string(value)) }, ""
	}},
}

// alwaysSafe returns a setting with which Redis trades safety for speed. It accepts every
// valid value, and keeps the safest one.
func alwaysSafe(name, safest string, syntax kv.Syntax) setting {
	return setting{name: name, get: fixed(safest), set: parsed(syntax, func(*Server, int64) {})}
}

// inert returns a setting that only remembers its value.
func inert(name, initial string, syntax kv.Syntax) setting {
	return setting{name: name, get: inertValue(name, initial), set: parsed(syntax, func(srv *Server, v int64) { srv.inert.Store(name, syntax.Format(v)) })}
}

func inertValue(name, initial string) func(*Server) string {
	return func(srv *Server) string {
		value, _ := srv.inert.LoadOrStore(name, initial)
		return value.(string)
	}
}

func (s setting) or(alias string) setting {
	s.alias = alias
	return s
}

func (s setting) hide() setting {
	s.hidden = true
	return s
}
