package redis

import (
	"fmt"
	"strings"
	"time"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/server/monitor"
)

// slowlogHandlers implement SLOWLOG and DISKV.SLOWLOG.
var slowlogHandlers = append(container(&kv.Spec{Name: "slowlog", Arity: -2, Flags: kv.Admin | kv.Loading | kv.Stale, Group: "server", Since: "2.2.12",
	Complexity: "O(N) where N is the number of entries", Summary: "Shows commands that took long."}, nil,
	subcommand{name: "get", arity: -2, since: "2.2.12", summary: "Shows the newest entries.", run: slowlogGet, usage: []string{
		"GET [<count>]", "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
		"    Entries are made of:", "    id, timestamp, time in microseconds, arguments array, client IP and port,", "    client name"}},
	subcommand{name: "len", arity: 2, since: "2.2.12", summary: "Counts the entries.", run: slowlogLen, usage: []string{
		"LEN", "    Return the length of the slowlog."}},
	subcommand{name: "reset", arity: 2, since: "2.2.12", summary: "Drops the entries.", run: slowlogReset, usage: []string{
		"RESET", "    Reset the slowlog."}},
), handler{&kv.Spec{Name: "diskv.slowlog", Arity: -1, Flags: kv.Admin | kv.Loading | kv.Stale | kv.NoMulti, Group: "diskv", Since: "0.1.0",
	Complexity: "O(N) where N is the number of entries", Summary: "Shows the newest slow commands with their stages."}, slowlogWithStages})

// maxSlowlog bounds the entries of the slow log.
const maxSlowlog = 10_000

// noteLatency adds a command to the latency spikes. It reports whether the command belongs
// into the slow log.
func (c *client) noteLatency(took time.Duration) (slow bool) {
	c.server.latency.Note(took)
	return c.server.metrics.SlowLog.Wants(took) && !c.migrating
}

func (c *client) logSlow(args [][]byte, stages monitor.Stages) {
	c.server.metrics.SlowLog.Add(args, stages, c.addr, c.state.name)
}

// stages divides the time of a request that has its reply.
func (req *request) stages(now time.Duration) monitor.Stages {
	switch {
	case req.away:
		return monitor.Stages{monitor.StageForward: now - req.begun}
	case req.timing != nil:
		return monitor.StagesOf(req.begun, *req.timing, now)
	default:
		return monitor.Stages{monitor.StageExecute: now - req.begun}
	}
}

func slowlogGet(c *client, args [][]byte) {
	if len(args) > 3 {
		c.fail(fmt.Sprintf("ERR unknown subcommand or wrong number of arguments for '%.128s'. Try SLOWLOG HELP.", args[1]))
		return
	}
	c.listSlow(args[2:], func(out []byte, e *monitor.SlowCommand) []byte {
		return appendSlow(resp.AppendArray(out, slowFields), e)
	})
}

// slowlogWithStages implements DISKV.SLOWLOG [count]. Client libraries accept no further
// fields in SLOWLOG GET.
func slowlogWithStages(c *client, args [][]byte) {
	if len(args) > 2 {
		c.fail(errSyntax)
		return
	}
	c.listSlow(args[1:], func(out []byte, e *monitor.SlowCommand) []byte {
		out = appendSlow(resp.AppendArray(out, slowFields+2), e)
		out = resp.AppendBulkString(out, e.Stages.Slowest().String())
		var times []string
		for stage, took := range e.Stages {
			times = append(times, fmt.Sprintf("%v=%d", monitor.Stage(stage), took.Microseconds()))
		}
		return resp.AppendBulkString(out, strings.Join(times, ","))
	})
}

// listSlow answers with the newest entries. args may hold their number.
func (c *client) listSlow(args [][]byte, appendEntry func([]byte, *monitor.SlowCommand) []byte) {
	count := int64(10)
	if len(args) > 0 {
		var ok bool
		if count, ok = resp.ParseInt(args[0]); !ok || count < -1 {
			c.fail("ERR count should be greater than or equal to -1")
			return
		}
	}
	if count < 0 || count > maxSlowlog {
		count = maxSlowlog
	}
	entries := c.server.metrics.SlowLog.Newest(int(count))
	c.out = resp.AppendArray(c.out, len(entries))
	for i := range entries {
		c.out = appendEntry(c.out, &entries[i])
	}
}

// slowFields is the number of fields that appendSlow appends.
const slowFields = 6

func appendSlow(out []byte, e *monitor.SlowCommand) []byte {
	out = resp.AppendInt(out, e.ID)
	out = resp.AppendInt(out, e.At.Unix())
	out = resp.AppendInt(out, e.Stages.Total().Microseconds())
	out = resp.AppendArray(out, len(e.Args))
	for _, arg := range e.Args {
		out = resp.AppendBulkString(out, arg)
	}
	return resp.AppendBulkString(resp.AppendBulkString(out, e.Addr), e.Name)
}

func slowlogLen(c *client, _ [][]byte) {
	entries, _ := c.server.metrics.SlowLog.Size()
	c.out = resp.AppendInt(c.out, int64(entries))
}

func slowlogReset(c *client, _ [][]byte) {
	c.server.metrics.SlowLog.Reset()
	c.ok()
}
