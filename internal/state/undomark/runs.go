package undomark

import (
	"slices"
	"time"
)

const (
	// maxRuns bounds the remembered runs.
	maxRuns = 16
	// pause separates two runs whose marks have no id.
	pause = 10 * time.Second
)

// Beginning is the first transaction of an undo.
type Beginning struct {
	Slot uint64
	Date int64 // ms since the Unix epoch
}

// Runs finds the beginnings of the recent undos, of which the log has no record. Its zero value is ready.
type Runs struct{ recent []run } // the oldest first

type run struct {
	Beginning
	id     string
	latest time.Duration // log time of its last transaction
}

// Add counts a transaction with a mark at a log time.
func (rs *Runs) Add(m Mark, at Beginning, now time.Duration) {
	for i := range rs.recent {
		if r := &rs.recent[i]; r.id == m.Run && (r.id != "" || now-r.latest <= pause) {
			r.latest = now
			return
		}
	}
	rs.recent = slices.Delete(rs.recent, 0, max(len(rs.recent)+1-maxRuns, 0))
	rs.recent = append(rs.recent, run{Beginning: at, id: m.Run, latest: now})
}

// Beginnings returns those of the recent undos, the oldest first.
func (rs *Runs) Beginnings() (all []Beginning) {
	for _, r := range rs.recent {
		all = append(all, r.Beginning)
	}
	return all
}
