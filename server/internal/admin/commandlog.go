package admin

import (
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/monitor"
)

// commandlogCommands implement COMMANDLOG. Its log "slow" is that of SLOWLOG.
var commandlogCommands = container(&kv.Spec{Name: "commandlog", Arity: -2, Flags: kv.Admin | kv.Loading | kv.Stale, Group: "server", Since: "8.1.0",
	Complexity: "O(N) where N is the number of entries", Summary: "Shows commands that were slow or large."}, nil,
	Subcommand{Name: "get", Arity: 4, Since: "8.1.0",
		Syntax: "#count (SLOW|LARGE-REQUEST|LARGE-REPLY)", Tips: "request_policy:all_nodes nondeterministic_output",
		Summary: "Shows the newest entries of a log.", Run: onLog((*Service).commandlogGet), Usage: []string{
			"GET <count> (SLOW|LARGE-REQUEST|LARGE-REPLY)", "    Return the newest entries, with -1 all. Each has an id, a time, microseconds or",
			"    bytes, the arguments, and the address and name of the client."}},
	Subcommand{Name: "len", Arity: 3, Since: "8.1.0",
		Syntax: "(SLOW|LARGE-REQUEST|LARGE-REPLY)", Tips: "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
		Summary: "Counts the entries of a log.", Run: onLog((*Service).commandlogLen), Usage: []string{
			"LEN (SLOW|LARGE-REQUEST|LARGE-REPLY)", "    Count the entries."}},
	Subcommand{Name: "reset", Arity: 3, Since: "8.1.0",
		Syntax: "(SLOW|LARGE-REQUEST|LARGE-REPLY)", Tips: "request_policy:all_nodes response_policy:all_succeeded",
		Summary: "Drops the entries of a log.", Run: onLog((*Service).commandlogReset), Usage: []string{
			"RESET (SLOW|LARGE-REQUEST|LARGE-REPLY)", "    Drop the entries."}},
)

// onLog returns a handler for the log that the last argument names.
func onLog(run func(*Service, Conn, *monitor.SlowLog, [][]byte)) Handler {
	return func(s *Service, c Conn, args [][]byte) {
		switch strings.ToLower(string(args[len(args)-1])) {
		case "slow":
			run(s, c, &s.Metrics.SlowLog, args)
		case "large-request":
			run(s, c, &s.Metrics.LargeRequests, args)
		case "large-reply":
			run(s, c, &s.Metrics.LargeReplies, args)
		default:
			c.Fail("ERR type should be one of the following: slow, large-request, large-reply")
		}
	}
}

func (s *Service) commandlogGet(c Conn, log *monitor.SlowLog, args [][]byte) {
	listLogged(c, log, args[2:3], func(out []byte, e *monitor.SlowCommand) []byte {
		amount := int64(e.Bytes)
		if log == &s.Metrics.SlowLog {
			amount = e.Stages.Total().Microseconds()
		}
		return appendLogged(resp.AppendArray(out, slowFields), e, amount)
	})
}

func (*Service) commandlogLen(c Conn, log *monitor.SlowLog, _ [][]byte) {
	entries, _ := log.Size()
	replyInt(c, int64(entries))
}

func (*Service) commandlogReset(c Conn, log *monitor.SlowLog, _ [][]byte) {
	log.Reset()
	replyOK(c)
}
