package admin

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

// inertSettings tune mechanisms of Redis which diskv lacks. CONFIG SET accepts them, so that
// programs keep working, but they have no effect.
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
	{name: "save", get: inertValue("save", ""), set: func(s *Service, value []byte) (func(), string) {
		if len(value) > maxText {
			return nil, "argument is too long"
		}
		return func() { s.inert.Store("save", string(value)) }, ""
	}},
}

// alwaysSafe returns a setting with which Redis trades safety for speed. It accepts every
// valid value, and keeps the safest one.
func alwaysSafe(name, safest string, syntax kv.Syntax) setting {
	return setting{name: name, get: fixed(safest), set: parsed(syntax, func(*Service, int64) {})}
}

// inert returns a setting that only remembers its value.
func inert(name, initial string, syntax kv.Syntax) setting {
	return setting{name: name, get: inertValue(name, initial), set: parsed(syntax, func(s *Service, v int64) { s.inert.Store(name, syntax.Format(v)) })}
}

func inertValue(name, initial string) func(*Service) string {
	return func(s *Service) string {
		value, _ := s.inert.LoadOrStore(name, initial)
		return value.(string)
	}
}

func (p setting) or(alias string) setting {
	p.alias = alias
	return p
}

func (p setting) hide() setting {
	p.hidden = true
	return p
}
