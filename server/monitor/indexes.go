package monitor

import (
	"strconv"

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
