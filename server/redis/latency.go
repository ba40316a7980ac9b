package redis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/server/internal/stats"
)

// latencyHandlers implement LATENCY.
var latencyHandlers = container(&kv.Spec{Name: "latency", Arity: -2, Flags: kv.Admin | kv.NoScript | kv.Loading | kv.Stale, Group: "server", Since: "2.8.13",
	Complexity: "O(N) where N is the number of commands", Summary: "Describes the latency of commands."}, nil,
	subcommand{name: "doctor", arity: 2, since: "2.8.13", summary: "Describes the latency spikes in words.", run: latencyDoctor, usage: []string{
		"DOCTOR", "    Return a human readable latency analysis report."}},
	subcommand{name: "graph", arity: 3, since: "2.8.13", summary: "Draws the spikes of an event.", run: latencyGraph, usage: []string{
		"GRAPH <event>", "    Return an ASCII latency graph for the <event> class."}},
	subcommand{name: "history", arity: 3, since: "2.8.13", summary: "Returns the spikes of an event.", run: latencyHistory, usage: []string{
		"HISTORY <event>", "    Return time-latency samples for the <event> class."}},
	subcommand{name: "latest", arity: 2, since: "2.8.13", summary: "Returns the newest spike of each event.", run: latencyLatest, usage: []string{
		"LATEST", "    Return the latest latency samples for all events."}},
	subcommand{name: "reset", arity: -2, since: "2.8.13", summary: "Forgets spikes.", run: latencyReset, usage: []string{
		"RESET [<event> ...]", "    Reset latency data of one or more <event> classes.", "    (default: reset all data for all event classes)"}},
	subcommand{name: "histogram", arity: -2, since: "7.0.0", summary: "Returns the distribution of latencies.", run: latencyHistogram, usage: []string{
		"HISTOGRAM [COMMAND ...]", "    Return a cumulative distribution of latencies in the format of a histogram for the specified command names.",
		"    If no commands are specified then all histograms are replied."}},
)

// commandEvent is the only event. The time of a command includes every other stall.
const commandEvent = "command"

// spikesOf returns the spikes of an event, and its highest latency in ms.
func (srv *Server) spikesOf(event string) (spikes []stats.Spike, highest int64) {
	if event != commandEvent {
		return nil, 0
	}
	return srv.latency.Spikes()
}

func latencyDoctor(c *client, _ [][]byte) {
	text := "No spikes were recorded. CONFIG SET latency-monitor-threshold sets their minimum in ms."
	if spikes, highest := c.server.spikesOf(commandEvent); len(spikes) > 0 {
		text = fmt.Sprintf("Commands were slow in %d seconds, and took up to %d ms. DISKV.SLOWLOG names them and their slowest stages.", len(spikes), highest)
	}
	c.reply(resp.AppendVerbatim(nil, "txt", text+" See LATENCY HISTOGRAM for all commands, and diskv_log_sync_seconds in /metrics for the disk.\n"))
}

func latencyGraph(c *client, args [][]byte) {
	spikes, highest := c.server.spikesOf(string(args[2]))
	if len(spikes) == 0 {
		c.fail(fmt.Sprintf("ERR No samples available for event '%.128s'", args[2]))
		return
	}
	var w strings.Builder
	for _, s := range spikes {
		fmt.Fprintf(&w, "%s %6d ms %s\n", time.Unix(s.At, 0).Format(time.TimeOnly), s.Millis, strings.Repeat("#", int(60*s.Millis/highest)))
	}
	c.reply(resp.AppendVerbatim(nil, "txt", w.String()))
}

func latencyHistory(c *client, args [][]byte) {
	spikes, _ := c.server.spikesOf(string(args[2]))
	c.out = resp.AppendArray(c.out, len(spikes))
	for _, s := range spikes {
		c.out = resp.AppendInt(resp.AppendInt(resp.AppendArray(c.out, 2), s.At), s.Millis)
	}
}

func latencyLatest(c *client, _ [][]byte) {
	spikes, highest := c.server.spikesOf(commandEvent)
	if c.out = resp.AppendArray(c.out, min(len(spikes), 1)); len(spikes) == 0 {
		return
	}
	last := spikes[len(spikes)-1]
	c.out = resp.AppendBulkString(resp.AppendArray(c.out, 4), commandEvent)
	for _, n := range []int64{last.At, last.Millis, highest} {
		c.out = resp.AppendInt(c.out, n)
	}
}

func latencyReset(c *client, args [][]byte) {
	events := 0
	if len(args) == 2 || slices.ContainsFunc(args[2:], func(event []byte) bool { return string(event) == commandEvent }) {
		events = boolInt(c.server.latency.Reset())
	}
	c.out = resp.AppendInt(c.out, int64(events))
}

// latencyHistogram implements LATENCY HISTOGRAM [command ...]. The time ends when the
// reply is ready. Each bucket is named by its upper bound in us.
func latencyHistogram(c *client, args [][]byte) {
	wanted := make(map[string]bool)
	for _, name := range args[2:] {
		wanted[strings.ToLower(string(name[:min(len(name), 64)]))] = true
	}
	var out []byte
	n := 0
	for r := range c.server.metrics.Used {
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
	c.reply(append(resp.AppendMap(nil, n), out...))
}
