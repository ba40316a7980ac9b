package monitor

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"diskv/internal/state/top"
	"diskv/server/internal/oncall"
)

// Names of keys reach HTTP only through this file. No report carries them, so they leave a member only for its own visitors.

// shownKeys are the largest keys for one visitor.
type shownKeys struct {
	Time int64      `json:"time"` // s since the Unix epoch; 0: the first search is running
	Keys []shownKey `json:"keys"`
}

type shownKey struct {
	DB    int    `json:"db"`
	Name  string `json:"name,omitempty"` // in quotes; only for a visitor who could list it
	Type  string `json:"type"`
	Bytes int64  `json:"bytes"`
}

// showLargest returns the largest keys, with the names in the databases that a visitor may scan.
func showLargest(w *oncall.Watcher, may oncall.Rights) *shownKeys {
	keys, found := w.Largest()
	out := &shownKeys{Keys: []shownKey{}}
	if !found.IsZero() {
		out.Time = found.Unix()
	}
	for _, k := range keys {
		shown := shownKey{DB: k.DB, Type: k.Type, Bytes: k.Bytes}
		if may.MayScan(k.DB) {
			shown.Name = strconv.Quote(shorten(k.Key))
		}
		out.Keys = append(out.Keys, shown)
	}
	return out
}

// showTop returns the first rows of the tables that a visitor may see.
func showTop(w *oncall.Watcher, may oncall.Rights) *top.Report {
	r := w.Report(may, true)
	r.Cut(maxRows)
	return r
}

// lengths exports the lengths of queues. Its only names are those that the operator has listed.
func (e exporter) lengths(l oncall.Lengths) {
	for kind, backlog := range l.Longest {
		e.with("type", kind).gauge("longest_queue_length",
			"Length of the longest list, sorted set or stream. For a stream with consumer groups, the largest lag of a group.", float64(backlog))
	}
	for kind, bytes := range l.OnDisk {
		e.with("type", kind).gauge("queue_disk_bytes", "Bytes on disk of the longest and largest lists, sorted sets or streams, which diskvctl top names.", float64(bytes))
	}
	for _, k := range l.Listed {
		e := exporter{e.ch, prometheus.Labels{"db": strconv.Itoa(k.DB), "key": top.Escape(string(k.Name))}}
		e.gauge("key_bytes", "Size of a key that metrics-keys lists, in memory and on disk.", float64(k.Bytes()))
		e.gauge("key_disk_bytes", "The part of diskv_key_bytes that is on disk.", float64(k.Disk))
		if k.Counted || k.Type == "" {
			e.gauge("key_length", "Length of a list, sorted set or stream that metrics-keys lists; 0 if it does not exist, and absent if it has moved to disk before it was counted.", float64(k.Length))
			e.gauge("key_backlog", "The same, but for a stream with consumer groups the largest lag of a group.", float64(k.Backlog))
		}
	}
}
