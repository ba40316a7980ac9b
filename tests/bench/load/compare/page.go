package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/template"
)

//go:embed performance.md.tmpl
var pageText string

var pageTemplate = template.Must(template.New(pageFile).Funcs(template.FuncMap{
	"count":    func(n int) string { return count(float64(n)) },
	"rate":     func(n int) string { return rounded(float64(n)) },
	"bytes":    func(n int64) string { return rounded(float64(n)) },
	"rounded":  rounded,
	"mib":      mib,
	"percent":  func(share float64) string { return rounded(100*share) + "%" },
	"rows":     (*results).rows,
	"everysec": func(r *results) []row { return r.rows(everysec) },
	"mean":     func(r *results) string { return r.meanRatio(valkey).times() },
	"failures": (*results).failures,
	"syncs":    (*results).syncTimes,
	"steady":   (*latencyResults).rows,
	"cold":     (*results).coldRows,
	"places":   (*zoneResults).rows,
	"zoneMean": func(z *zoneResults) string { return z.ratio().timesWithRange() },
	"bulk":     (*numbers).bulkRows,
	"stamps":   (*numbers).bulkStamps,
	"machines": (*numbers).machines,
}).Parse(pageText))

// page returns the page.
func (n *numbers) page() ([]byte, error) {
	var b bytes.Buffer
	err := pageTemplate.Execute(&b, n)
	return b.Bytes(), err
}

// row compares diskv with its peer under one load.
type row struct {
	Load, Ratio       string
	Clients, Pipeline int
	Diskv, Peer       cells
}

type cells struct{ Rate, Cost, LeaderCost, P50, P99 string }

func (r *results) cells(load, system string) cells {
	median := func(f figure) string { return rounded(r.figure(load, system, f).Median) }
	return cells{median(throughput), median(cost), median(leaderCost), median(p50), median(p99)}
}

func (r *results) rows(peer string) []row {
	var rows []row
	for _, w := range r.beside(peer) {
		rows = append(rows, row{w.title, r.ratio(w.title, peer, throughput).timesWithRange(), w.clients, w.pipeline, r.cells(w.title, diskv), r.cells(w.title, peer)})
	}
	return rows
}

// syncTimes describes the latency of the disk before the rounds.
func (r *results) syncTimes() string {
	var middles, tails []float64
	for _, s := range r.Syncs {
		middles, tails = append(middles, s.P50), append(tails, s.P99)
	}
	return fmt.Sprintf("%s µs (p99: %s)", rounded(spreadOf(middles).Median), rounded(spreadOf(tails).Median))
}

// machines describes the machine of the parts. If they differ, it names the parts of each.
func (n *numbers) machines() string {
	var texts []string
	parts := make(map[string][]string)
	add := func(part string, m machine) {
		if m == (machine{}) {
			return
		}
		text := fmt.Sprintf("%d cores (%s), %s GiB, Linux %s, %s", m.Cores, m.Processor, rounded(float64(m.Memory)/(1<<30)), m.Kernel, m.FileSystem)
		if parts[text] = append(parts[text], part); len(parts[text]) == 1 {
			texts = append(texts, text)
		}
	}
	if n.Latency != nil {
		add("latency", n.Latency.Machine)
	}
	if n.Valkey != nil {
		add(valkey, n.Valkey.Machine)
	}
	if n.Zones != nil {
		add("zones", n.Zones.Machine)
	}
	if n.Etcd != nil {
		add(etcd, n.Etcd.Machine)
	}
	if n.Cold != nil {
		add(kvrocks, n.Cold.Machine)
	}
	if n.PerKey != nil {
		add("memory", n.PerKey.Machine)
	}
	if n.Restart != nil {
		add("restart", n.Restart.Machine)
	}
	for _, p := range bulkParts {
		if r := n.Bulk[p.name]; r != nil {
			add(p.name, r.Machine)
		}
	}
	for i := 0; i < len(texts) && len(texts) > 1; i++ {
		texts[i] += " for " + strings.Join(parts[texts[i]], ", ")
	}
	return strings.Join(texts, "; ")
}

// failures lists the failed requests and the missing keys.
func (r *results) failures() string {
	var list []string
	for _, w := range workloads {
		for _, name := range w.systems() {
			errors, missing := make(map[string]int64), int64(0)
			for _, m := range r.of(w.title, name) {
				for word, n := range m.Report.Errors {
					errors[word] += n
				}
				missing += m.Report.Missing
			}
			for _, word := range slices.Sorted(maps.Keys(errors)) {
				list = append(list, fmt.Sprintf("%s, %s: %s %d times", w.title, name, word, errors[word]))
			}
			if missing > 0 {
				list = append(list, fmt.Sprintf("%s, %s: %d keys were not there", w.title, name, missing))
			}
		}
	}
	if len(list) == 0 {
		return "No request failed."
	}
	return "**Failed requests**, which are not in the figures: " + strings.Join(list, "; ") + "."
}
