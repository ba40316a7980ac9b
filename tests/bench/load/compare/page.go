package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/template"
)

//go:embed performance.md.tmpl
var pageText string

var pageTemplate = template.Must(template.New(pageFile).Funcs(template.FuncMap{
	"count":   func(n int) string { return count(float64(n)) },
	"mib":     mib,
	"percent": func(share float64) string { return fmt.Sprintf("%.1f %%", 100*share) },
}).Parse(pageText))

// pageData has the data of the template besides the results.
type pageData struct {
	*results
	Valkey, Etcd []row
	Mean         string // of the ratios to Valkey
	Failures     string
	SyncP50      string
	SyncP99      string
}

// row compares diskv with its peer under one load.
type row struct {
	Load, Ratio       string
	Clients, Pipeline int
	Diskv, Peer       cells
}

type cells struct{ Rate, P50, P99, Cost string }

// page returns the page.
func (r *results) page() ([]byte, error) {
	d := pageData{results: r, Valkey: r.rows(valkey), Etcd: r.rows(etcd), Mean: times(r.meanRatio(valkey)), Failures: r.failures()}
	var middles, tails []float64
	for _, s := range r.Syncs {
		middles, tails = append(middles, s.P50), append(tails, s.P99)
	}
	d.SyncP50, d.SyncP99 = bracketed(spreadOf(middles), microseconds), bracketed(spreadOf(tails), microseconds)
	var b bytes.Buffer
	if err := pageTemplate.Execute(&b, d); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

func (r *results) rows(peer string) []row {
	var rows []row
	for _, w := range r.beside(peer) {
		of := func(system string) cells {
			median := func(f figure) float64 { return r.figure(w.title, system, f).Median }
			return cells{count(median(throughput)), microseconds(median(p50)), microseconds(median(p99)), microseconds(median(cost))}
		}
		rows = append(rows, row{w.title, bracketed(r.ratio(w.title, peer, throughput), times), w.clients, w.pipeline, of(diskv), of(peer)})
	}
	return rows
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

// bracketed formats a spread.
func bracketed(s spread, format func(float64) string) string {
	if s.Low == s.High {
		return format(s.Median)
	}
	return fmt.Sprintf("%s (%s)", format(s.Median), between(s, format))
}

// between formats the ends of a spread.
func between(s spread, format func(float64) string) string {
	return format(s.Low) + " to " + format(s.High)
}

// count formats a number with commas and without a fraction.
func count(x float64) string {
	digits := strconv.FormatFloat(x, 'f', 0, 64)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

// times formats a ratio.
func times(x float64) string { return fmt.Sprintf("%.2f×", x) }

// microseconds formats a duration.
func microseconds(us float64) string {
	switch {
	case us < 10:
		return fmt.Sprintf("%.1f µs", us)
	case us < 1000:
		return fmt.Sprintf("%.0f µs", us)
	case us < 10_000:
		return fmt.Sprintf("%.2f ms", us/1000)
	}
	return fmt.Sprintf("%.1f ms", us/1000)
}

func mib(bytes int64) string {
	if bytes < 100<<20 {
		return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20))
	}
	return count(float64(bytes)/(1<<20)) + " MiB"
}
