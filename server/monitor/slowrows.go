package monitor

import (
	"fmt"
	"strings"
	"time"
)

// reportSlow is a slow command, or the slowest one of a pipeline.
type reportSlow struct {
	Time    int64   `json:"time"` // s since the Unix epoch
	Seconds float64 `json:"seconds"`
	Command string  `json:"command"`
	Stage   string  `json:"stage"`            // the slowest one
	Others  int     `json:"others,omitempty"` // further commands of its pipeline or script that the slow log still has
	// Only visitors with the rights see these two.
	Arguments string `json:"arguments,omitempty"`
	Client    string `json:"client,omitempty"`
}

// slowLookedAt bounds the entries of the slow log that a report examines.
const slowLookedAt = 1024

// pipeline holds the slow commands of one client that were under way together.
type pipeline struct {
	slowest SlowCommand   // by its own time, because the later commands queue behind it
	took    time.Duration // by the longest one
	others  int
	begun   time.Time // of its earliest command
}

// pipelinesOf combines entries, which begin with the newest. Without a pipeline, a client sends a
// command only after the end of the previous one.
func pipelinesOf(entries []SlowCommand) (all []*pipeline) {
	earliest := make(map[uint64]*pipeline)
	for _, e := range entries {
		who, begun := e.client, e.At.Add(-e.Stages.Total())
		p := earliest[who]
		if p == nil || !e.At.After(p.begun) {
			earliest[who] = &pipeline{slowest: e, took: e.Stages.Total(), begun: begun}
			all = append(all, earliest[who])
			continue
		}
		p.others++
		p.took = max(p.took, e.Stages.Total())
		if e.Stages.Total()-e.Stages[StageQueue] >= p.slowest.Stages.Total()-p.slowest.Stages[StageQueue] {
			p.slowest = e
		}
		if begun.Before(p.begun) {
			p.begun = begun
		}
	}
	return all
}

// addSlow describes the newest slow commands. Their names come from the table, so they hold
// no bytes of a client.
func (r *memberReport) addSlow(metrics *Metrics) {
	for _, p := range pipelinesOf(metrics.SlowLog.Newest(slowLookedAt)) {
		if row, ok := p.row(metrics); ok && len(r.Slow) < maxRows {
			r.Slow = append(r.Slow, row)
		}
	}
}

// row describes a pipeline, unless it belongs to members and tools.
func (p *pipeline) row(metrics *Metrics) (row reportSlow, ok bool) {
	e := p.slowest
	var args [][]byte
	for _, arg := range e.Args {
		args = append(args, []byte(arg))
	}
	row = reportSlow{Time: e.At.Unix(), Seconds: p.took.Seconds(), Stage: e.Stages.Slowest().String(), Others: p.others, Client: e.Addr}
	if spec, known := metrics.table.Find(args); known {
		if betweenMembers(spec) {
			return row, false
		}
		row.Command = metrics.Command(spec).name
		args = args[1+strings.Count(row.Command, "|"):]
	}
	row.Arguments = shorten(strings.Trim(fmt.Sprintf("%q", args), "[]"))
	return row, true
}
