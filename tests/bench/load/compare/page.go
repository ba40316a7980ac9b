package main

import (
	"bytes"
	"embed"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"text/template"
)

//go:embed *.tmpl
var templateFiles embed.FS

// No template states a figure or a verdict that a run can outdate. Those come from these functions.
var templates = template.Must(template.New("").Funcs(template.FuncMap{
	"count":   func(n int) string { return count(float64(n)) },
	"bytes":   func(n int64) string { return rounded(float64(n)) },
	"rounded": rounded,
	"mib":     mib,
	"tail":    tail,

	"origin":   (*numbers).mainOrigin,
	"mixed":    func(n *numbers) bool { return len(n.staleParts(n.mainOrigin().Commit)) > 0 },
	"other":    (*numbers).otherCommit,
	"machines": (*numbers).machines,
	"rivals":   (*numbers).rivals,
	"bulk":     (*numbers).bulkTable,
	"pauses":   (*numbers).pauses,

	"valkeys":    (*results).valkeys,
	"rows":       (*results).rows,
	"headlines":  (*results).headlines,
	"mean":       (*results).mean,
	"failures":   (*results).failures,
	"syncs":      (*results).syncTimes,
	"cold":       (*results).coldRows,
	"columns":    (*latencyResults).systems,
	"headline":   func(r *latencyResults) string { return count(float64(r.headline().Rate)) },
	"tails":      (*latencyResults).hasTails,
	"steady":     (*latencyResults).rows,
	"places":     (*zoneResults).rows,
	"zoneMean":   func(z *zoneResults) string { return z.ratio().timesWithRange() },
	"ratio":      (*bulkResults).ratio,
	"perGiB":     (*bulkResults).perGiB,
	"perMillion": (*bulkResults).perMillionKeys,
}).ParseFS(templateFiles, "*.tmpl"))

// render returns the text of a file, from the template of its name.
func (n *numbers) render(file string) ([]byte, error) {
	var b bytes.Buffer
	err := templates.ExecuteTemplate(&b, path.Base(file)+".tmpl", n)
	return b.Bytes(), err
}

// The generated section of the README lies between these lines.
const (
	readmeBegin = "<!-- Generated: edit tests/bench/load/compare/README.md.tmpl -->\n"
	readmeEnd   = "<!-- End of the generated text -->\n"
)

// readme returns the text of a README with a new generated section.
func (n *numbers) readme(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	before, rest, _ := bytes.Cut(text, []byte(readmeBegin))
	_, after, found := bytes.Cut(rest, []byte(readmeEnd))
	if !found {
		return nil, fmt.Errorf("%s has no place for the figures: add the lines %q and %q", file, readmeBegin, readmeEnd)
	}
	section, err := n.render(readmeFile)
	return slices.Concat(before, []byte(readmeBegin), section, []byte(readmeEnd), after), err
}

// rival is a system in the README's comparison. A figure that was not measured is empty.
type rival struct {
	Name                          string
	Disks, KeepsWrites, NewReads  string
	Redis, Throughput, SetLatency string
}

// rivals returns diskv and the measured systems.
func (n *numbers) rivals() (columns []rival) {
	for _, c := range []rival{
		{Name: diskv, Disks: "2", KeepsWrites: "yes", NewReads: "yes", Redis: "yes"},
		{Name: waitingValkey, Disks: "2", KeepsWrites: "only if it promotes the right replica", NewReads: "no", Redis: "yes"},
		{Name: valkey, Disks: "1", KeepsWrites: "no", NewReads: "no", Redis: "yes"},
		{Name: etcd, Disks: "2", KeepsWrites: "yes", NewReads: "yes", Redis: "no"},
	} {
		for _, r := range []*results{n.Valkey, n.Etcd} {
			if r != nil && c.Name != diskv && len(r.beside(c.Name)) > 0 {
				c.Throughput = r.mean(c.Name) + n.otherCommit(r.Commit)
			}
		}
		if n.Latency != nil && slices.Contains(n.Latency.systems(), c.Name) {
			l := n.Latency.medians(n.Latency.headline(), c.Name)
			c.SetLatency = rounded(l.P50) + " ms"
			if l.Unpaused {
				c.SetLatency += " (p99: " + rounded(l.P99) + " ms)"
			}
		}
		if c.Name == diskv || c.Throughput+c.SetLatency != "" {
			columns = append(columns, c)
		}
	}
	return columns
}

// row compares diskv with its peer under one load.
type row struct {
	Load, Ratio       string
	Clients, Pipeline int
	Diskv, Peer       cells
}

type cells struct{ Rate, Cost, LeaderCost string }

func cellsOf(m measured) cells {
	return cells{rounded(throughput(m)), rounded(cost(m)), rounded(leaderCost(m))}
}

func (c comparison) row(load string) row {
	return row{Load: load, Ratio: c.ratio.timesWithRange(), Diskv: cellsOf(c.ours), Peer: cellsOf(c.theirs)}
}

func (r *results) rows(peer string) (rows []row) {
	for _, w := range r.beside(peer) {
		rows = append(rows, r.rowOf(w, peer))
	}
	return rows
}

func (r *results) rowOf(w workload, peer string) row {
	row := r.compared(w.title, peer).row(w.title)
	row.Clients = w.clients
	row.Pipeline = w.pipeline
	return row
}

// headline is a load on the page for operators, with a ratio for each of [results.valkeys].
type headline struct {
	row
	Ratios []string
}

// headlines returns those loads. diskv's throughput is that of the last comparison.
func (r *results) headlines() (table []headline) {
	for _, w := range r.beside(valkey) {
		if !w.headline {
			continue
		}
		var h headline
		for _, peer := range r.valkeys() {
			h.row = r.rowOf(w, peer)
			h.Ratios = append(h.Ratios, h.Ratio)
		}
		table = append(table, h)
	}
	return table
}

// valkeys returns the measured kinds of Valkey that fsync every write. The one with diskv's promise is first.
func (r *results) valkeys() []string {
	return slices.DeleteFunc([]string{waitingValkey, valkey}, func(peer string) bool { return len(r.beside(peer)) == 0 })
}

// mean formats the mean ratio. The noise of the single loads averages out, so it has two digits.
func (r *results) mean(peer string) string { return rounded(r.meanRatio(peer)) + "×" }

// syncTimes describes the latency of the disk before the rounds.
func (r *results) syncTimes() string {
	var middles, tails []float64
	for _, s := range r.Syncs {
		middles, tails = append(middles, s.P50), append(tails, s.P99)
	}
	return fmt.Sprintf("%s µs (p99: %s)", rounded(spreadOf(middles).Median), rounded(spreadOf(tails).Median))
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
