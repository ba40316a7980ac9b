package admin

import (
	"fmt"
	"math"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/monitor"
)

// slowlogCommands implement SLOWLOG and DISKV.SLOWLOG.
var slowlogCommands = append(container(&kv.Spec{Name: "slowlog", Arity: -2, Flags: kv.Admin | kv.Loading | kv.Stale, Group: "server", Since: "2.2.12",
	Complexity: "O(N) where N is the number of entries", Summary: "Shows commands that took long."}, nil,
	Subcommand{Name: "get", Arity: -2, Since: "2.2.12",
		Syntax: "[#count]", Tips: "request_policy:all_nodes nondeterministic_output",
		Summary: "Shows the newest entries.", Run: (*Service).slowlogGet, Usage: []string{
			"GET [<count>]", "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
			"    Entries are made of:", "    id, timestamp, time in microseconds, arguments array, client IP and port,", "    client name"}},
	Subcommand{Name: "len", Arity: 2, Since: "2.2.12",
		Tips:    "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
		Summary: "Counts the entries.", Run: (*Service).slowlogLen, Usage: []string{
			"LEN", "    Return the length of the slowlog."}},
	Subcommand{Name: "reset", Arity: 2, Since: "2.2.12",
		Tips: "request_policy:all_nodes response_policy:all_succeeded", Summary: "Drops the entries.", Run: (*Service).slowlogReset, Usage: []string{
			"RESET", "    Reset the slowlog."}},
), Command{Spec: &kv.Spec{Name: "diskv.slowlog", Arity: -1, Flags: kv.Admin | kv.Loading | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0",
	Complexity: "O(N) where N is the number of entries",
	Syntax:     "[#count]", Summary: "Shows the newest slow commands with their stages."}, Run: (*Service).slowlogWithStages})

// A log of commands or denials has room for minLogEntries entries, or one for each memoryPerEntry bytes of --max-memory. Even
// with the largest entries, it then takes about 1/32 of that memory.
const (
	minLogEntries  = 1024
	memoryPerEntry = 160 << 10
)

func (s *Service) slowlogGet(c Conn, args [][]byte) {
	if len(args) > 3 {
		c.Fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try SLOWLOG HELP.", args[1]))
		return
	}
	listLogged(c, &s.Metrics.SlowLog, args[2:], func(out []byte, e *monitor.SlowCommand) []byte {
		return appendLogged(resp.AppendArray(out, slowFields), e, e.Stages.Total().Microseconds())
	})
}

// slowlogWithStages implements DISKV.SLOWLOG [count]. Client libraries accept no further
// fields in SLOWLOG GET.
func (s *Service) slowlogWithStages(c Conn, args [][]byte) {
	if len(args) > 2 {
		c.Fail(errSyntax)
		return
	}
	listLogged(c, &s.Metrics.SlowLog, args[1:], func(out []byte, e *monitor.SlowCommand) []byte {
		out = appendLogged(resp.AppendArray(out, slowFields+2), e, e.Stages.Total().Microseconds())
		out = resp.AppendBulkString(out, e.Stages.Slowest().String())
		var times []string
		for stage, took := range e.Stages {
			times = append(times, fmt.Sprintf("%v=%d", monitor.Stage(stage), took.Microseconds()))
		}
		return resp.AppendBulkString(out, strings.Join(times, ","))
	})
}

// listLogged answers with the newest entries of a log. args may hold their number.
func listLogged(c Conn, log *monitor.SlowLog, args [][]byte, appendEntry func([]byte, *monitor.SlowCommand) []byte) {
	count := int64(10)
	if len(args) > 0 {
		var ok bool
		count, ok = resp.ParseInt(args[0])
		if !ok || count < -1 {
			c.Fail("ERR count should be greater than or equal to -1")
			return
		}
	}
	if count < 0 {
		count = math.MaxInt
	}
	entries := log.Newest(int(count))
	out := resp.AppendArray(nil, len(entries))
	for i := range entries {
		out = appendEntry(out, &entries[i])
	}
	c.Reply(out)
}

// slowFields is the number of fields that appendLogged appends.
const slowFields = 6

// appendLogged appends the fields of an entry. amount is its microseconds or bytes.
func appendLogged(out []byte, e *monitor.SlowCommand, amount int64) []byte {
	out = resp.AppendInt(out, e.ID)
	out = resp.AppendInt(out, e.At.Unix())
	out = resp.AppendInt(out, amount)
	out = resp.AppendArray(out, len(e.Args))
	for _, arg := range e.Args {
		out = resp.AppendBulkString(out, arg)
	}
	return resp.AppendBulkString(resp.AppendBulkString(out, e.Addr), e.Name)
}

func (s *Service) slowlogLen(c Conn, _ [][]byte) {
	entries, _ := s.Metrics.SlowLog.Size()
	replyInt(c, int64(entries))
}

func (s *Service) slowlogReset(c Conn, _ [][]byte) {
	s.Metrics.SlowLog.Reset()
	replyOK(c)
}

// mostLogEntries returns the number of entries that a log of commands or denials may have.
func (s *Service) mostLogEntries() int64 {
	return max(minLogEntries, s.opts.MaxMemoryBytes/memoryPerEntry)
}
