// Package oncall collects the tables of package top at one member. Nothing here enters the log.
//
// Counting all the time would slow every command for a table that is rarely read. So each part works only while somebody asks for it:
// a [scanner] for the prefixes and the queues, [HotKeys] for a sample of the commands, and [Programs] for the load of the clients.
// A scrape of the metrics keeps only the scanner going, and at a crawl.
package oncall

import (
	"slices"
	"strconv"
	"time"

	"diskv/internal/state/census"
	"diskv/internal/state/top"
	"diskv/kv"
)

// Watcher has the tables of one member. Any goroutine may use it.
type Watcher struct {
	HotKeys  HotKeys
	Programs Programs
	scanner  scanner
}

// Store runs a function on the member's store, between two commands. It fails when the member has stopped.
type Store func(func(*kv.Store)) error

// New returns a watcher, which needs [Watcher.Run]. listed returns the value of the setting [ListSetting].
func New(store Store, connections Connections, listed func() string) *Watcher {
	w := new(Watcher)
	w.Programs.connections = connections
	w.scanner.store = store
	w.scanner.listed = listed
	w.scanner.wanted = make(chan struct{}, 1)
	return w
}

// Run scans on demand until done closes.
func (w *Watcher) Run(done <-chan struct{}) {
	w.scanner.run(done)
	w.HotKeys.stop()
	w.Programs.stop()
}

// Rights are those of a reader.
type Rights func(command ...string) bool

// MayScan reports whether a reader could list the keys of a database.
func (may Rights) MayScan(db int) bool {
	return may("scan", "0") && (db == 0 || may("select", strconv.Itoa(db)))
}

// Report returns the tables that a reader may see.
func (w *Watcher) Report(may Rights, withKeys bool) *top.Report {
	r := top.New()
	if may("client", "list") {
		r.Programs = w.Programs.read(time.Now())
	} else {
		r.Needs = append(r.Needs, "+client|list")
	}
	if may.MayScan(0) {
		r.HotKeys = w.HotKeys.read(time.Now())
		if withKeys {
			w.scanner.look().describe(r, time.Now())
		}
		hideDatabases(r, may)
	} else {
		r.Needs = append(r.Needs, "+scan")
	}
	r.Sort()
	return r
}

// hideDatabases removes the rows of the databases that a reader may not select.
func hideDatabases(r *top.Report, may Rights) {
	hidden := make(map[int]bool)
	anyHidden := false
	hides := func(db int) bool {
		if _, known := hidden[db]; !known {
			hidden[db] = !may.MayScan(db)
		}
		anyHidden = anyHidden || hidden[db]
		return hidden[db]
	}
	r.Prefixes = slices.DeleteFunc(r.Prefixes, func(p top.Prefix) bool { return hides(p.DB) })
	r.Queues = slices.DeleteFunc(r.Queues, func(q top.Queue) bool { return hides(q.DB) })
	r.HotKeys = slices.DeleteFunc(r.HotKeys, func(k top.HotKey) bool { return hides(k.DB) })
	if r.LargestList != nil && hides(r.LargestList.DB) {
		r.LargestList = nil
	}
	if anyHidden {
		r.Needs = append(r.Needs, "+select")
	}
}

// Largest returns the largest keys, and when they were found. That time is zero during the first scan.
func (w *Watcher) Largest() (keys []kv.KeySize, found time.Time) {
	v := w.scanner.look()
	return v.largest, v.scanned
}

// Lengths are the numbers for the metrics. They have no discovered name.
type Lengths struct {
	Longest map[string]int64 // the largest backlog of each type of queue; nil before the first scan has ended
	OnDisk  map[string]int64 // the bytes on disk of the followed queues of each type; nil like Longest
	Listed  []census.Key     // the keys of [ListSetting]
}

// Lengths returns the newest samples.
func (w *Watcher) Lengths() Lengths { return w.scanner.scrape().lengths }
