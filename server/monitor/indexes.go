package monitor

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"diskv/kv"
)

// shownIndex is an index of the serving member, for one visitor.
type shownIndex struct {
	DB       int     `json:"db"`
	Name     string  `json:"name,omitempty"` // in quotes; only for a visitor who could list it
	Docs     int     `json:"docs"`
	Failures int     `json:"failures"`
	Bytes    int64   `json:"bytes"`
	Progress float64 `json:"progress"` // from 0 to 1
}

// showIndexes has the names only in the databases where a visitor may list them.
func showIndexes(all []kv.IndexStatus, mayList func(db int) bool) (shown []shownIndex) {
	for _, ix := range all {
		s := shownIndex{DB: ix.Database, Docs: ix.Docs, Failures: ix.Failures, Bytes: ix.Bytes, Progress: ix.Progress}
		if mayList(ix.Database) {
			s.Name = strconv.Quote(shorten(ix.Name))
		}
		shown = append(shown, s)
	}
	return shown
}

// indexMetrics returns the metrics of the indexes for one scrape.
func (m *Monitor) indexMetrics(r *http.Request) prometheus.Gatherer {
	registry := prometheus.NewRegistry()
	if all := m.node.Indexes(); len(all) > 0 {
		registry.MustRegister(indexCollector{all: all, mayList: m.may(r, "ft._list")})
	}
	return registry
}

type indexCollector struct {
	all     []kv.IndexStatus
	mayList bool // otherwise a hash stands for each name
}

// Describe implements prometheus.Collector.
func (indexCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c indexCollector) Collect(ch chan<- prometheus.Metric) {
	for _, ix := range c.all {
		e := exporter{ch, prometheus.Labels{"db": strconv.Itoa(ix.Database), "index": c.label(ix.Name)}}
		e.gauge("search_index_documents", "Documents in a search index.", float64(ix.Docs))
		e.gauge("search_index_bytes", "Memory charged to a search index.", float64(ix.Bytes))
		e.gauge("search_index_progress", "Progress of the scan after FT.CREATE or FT.ALTER, from 0 to 1.", ix.Progress)
		e.gauge("search_index_failures", "Documents that a search index leaves out, because they have an invalid value or are too large.", float64(ix.Failures))
		e.gauge("search_index_graph_backlog", "Documents that this member has yet to add to the HNSW graphs of a search index.", float64(ix.Backlog))
	}
}

// label returns valid UTF-8 that differs for each name.
func (c indexCollector) label(name string) string {
	if !c.mayList {
		return fmt.Sprintf("sha256:%.12x", sha256.Sum256([]byte(name)))
	}
	quoted := strconv.Quote(name)
	return quoted[1 : len(quoted)-1]
}
