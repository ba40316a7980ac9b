package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/stats"
)

// latencyCommands implement LATENCY.
var latencyCommands = container(&kv.Spec{Name: "latency", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "2.8.13",
	Complexity: "O(N) where N is the number of commands", Summary: "Describes the latency of commands."}, nil,
	Subcommand{Name: "doctor", Arity: 2, Since: "2.8.13",
		Tips:    "request_policy:all_nodes response_policy:special nondeterministic_output",
		Summary: "Describes the latency spikes in words.", Run: (*Service).latencyDoctor, Usage: []string{
			"DOCTOR", "    Return a human readable latency analysis report."}},
	Subcommand{Name: "graph", Arity: 3, Since: "2.8.13",
		Syntax: "event", Tips: "request_policy:all_nodes response_policy:special nondeterministic_output",
		Summary: "Draws the spikes of an event.", Run: (*Service).latencyGraph, Usage: []string{
			"GRAPH <event>", "    Return an ASCII latency graph for the <event> class."}},
	Subcommand{Name: "history", Arity: 3, Since: "2.8.13",
		Syntax: "event", Tips: "request_policy:all_nodes response_policy:special nondeterministic_output",
		Summary: "Returns the spikes of an event.", Run: (*Service).latencyHistory, Usage: []string{
			"HISTORY <event>", "    Return time-latency samples for the <event> class."}},
	Subcommand{Name: "latest", Arity: 2, Since: "2.8.13",
		Tips:    "request_policy:all_nodes response_policy:special nondeterministic_output",
		Summary: "Returns the newest spike of each event.", Run: (*Service).latencyLatest, Usage: []string{
			"LATEST", "    Return the latest latency samples for all events."}},
	Subcommand{Name: "reset", Arity: -2, Since: "2.8.13",
		Syntax: "[event...]", Tips: "request_policy:all_nodes response_policy:agg_sum",
		Summary: "Forgets spikes.", Run: (*Service).latencyReset, Usage: []string{
			"RESET [<event> ...]", "    Reset latency data of one or more <event> classes.", "    (default: reset all data for all event classes)"}},
	Subcommand{Name: "histogram", Arity: -2, Since: "7.0.0",
		Syntax: "[command...]", Tips: "request_policy:all_nodes response_policy:special nondeterministic_output",
		Summary: "Returns the distribution of latencies.", Run: (*Service).latencyHistogram, Usage: []string{
			"HISTOGRAM [COMMAND ...]", "    Return a cumulative distribution of latencies in the format of a histogram for the specified command names.",
			"    If no commands are specified then all histograms are replied."}},
)

// commandEvent is the only event. The time of a command includes every other stall.
const commandEvent = "command"

// spikesOf returns the spikes of an event, and its highest latency in ms.
func (s *Service) spikesOf(event string) (spikes []stats.Spike, highest int64) {
	if event != commandEvent {
		return nil, 0
	}
	return s.Latency.Spikes()
}

func (s *Service) latencyDoctor(c Conn, _ [][]byte) {
	text := "No spikes were recorded. CONFIG SET latency-monitor-threshold sets their minimum in ms."
	if spikes, highest := s.spikesOf(commandEvent); len(spikes) > 0 {
		text = fmt.Sprintf("Commands were slow in %d seconds, and took up to %d ms. DISKV.SLOWLOG names them and their slowest stages.", len(spikes), highest)
	}
	replyText(c, text+" See LATENCY HISTOGRAM for all commands, and diskv_log_sync_seconds in /metrics for the disk.\n")
}

func (s *Service) latencyGraph(c Conn, args [][]byte) {
	spikes, highest := s.spikesOf(string(args[2]))
	if len(spikes) == 0 {
		c.Fail(fmt.Sprintf("ERR No samples available for event '%.128s'", args[2]))
		return
	}
	var w strings.Builder
	for _, spike := range spikes {
		fmt.Fprintf(&w, "%s %6d ms %s\n", time.Unix(spike.At, 0).Format(time.TimeOnly), spike.Millis, strings.Repeat("#", int(60*spike.Millis/highest)))
	}
	replyText(c, w.String())
}

func (s *Service) latencyHistory(c Conn, args [][]byte) {
	spikes, _ := s.spikesOf(string(args[2]))
	out := resp.AppendArray(nil, len(spikes))
	for _, spike := range spikes {
		out = resp.AppendInt(resp.AppendInt(resp.AppendArray(out, 2), spike.At), spike.Millis)
	}
	c.Reply(out)
}

func (s *Service) latencyLatest(c Conn, _ [][]byte) {
	spikes, highest := s.spikesOf(commandEvent)
	out := resp.AppendArray(nil, min(len(spikes), 1))
	if len(spikes) > 0 {
		last := spikes[len(spikes)-1]
		out = resp.AppendBulkString(resp.AppendArray(out, 4), commandEvent)
		for _, n := range []int64{last.At, last.Millis, highest} {
			out = resp.AppendInt(out, n)
		}
	}
	c.Reply(out)
}

func (s *Service) latencyReset(c Conn, args [][]byte) {
	events := 0
	if len(args) == 2 || slices.ContainsFunc(args[2:], func(event []byte) bool { return string(event) == commandEvent }) {
		events = boolInt(s.Latency.Reset())
	}
	replyInt(c, int64(events))
}

// latencyHistogram implements LATENCY HISTOGRAM [command ...]. The time ends when the
// reply is ready. Each bucket is named by its upper bound in us.
func (s *Service) latencyHistogram(c Conn, args [][]byte) {
	wanted := make(map[string]bool)
	for _, name := range args[2:] {
		wanted[strings.ToLower(string(name[:min(len(name), 64)]))] = true
	}
	var out []byte
	n := 0
	for r := range s.Metrics.Used {
		if word, _, _ := strings.Cut(r.Name, "|"); r.Calls() == 0 || len(wanted) > 0 && !wanted[r.Name] && !wanted[word] {
			continue
		}
		n++
		var pairs []byte
		count := 0
		for bound, below := range r.Latency.Cumulative {
			count++
			pairs = resp.AppendInt(pairs, int64(bound))
			pairs = resp.AppendInt(pairs, int64(below))
		}
		out = resp.AppendBulkString(out, r.Name)
		out = resp.AppendMap(out, 2)
		out = resp.AppendBulkString(out, "calls")
		out = resp.AppendInt(out, int64(r.Calls()))
		out = resp.AppendBulkString(out, "histogram_usec")
		out = append(resp.AppendMap(out, count), pairs...)
	}
	c.Reply(append(resp.AppendMap(nil, n), out...))
}
