package main

import (
	"context"
	"strings"
)

// bulkRow is a row in a table of recovery, moves and imports. It compares diskv with a reference.
type bulkRow struct {
	name, part       string
	title, reference string // DATA in the title stands for the measured data
	unit             string // of both figures
	forOperators     bool
}

var bulkRows = []bulkRow{
	{"rejoin-small", "rejoin-small", "lost disk, DATA", "Valkey's full copy", "s", true},
	{"rejoin-large", "rejoin", "lost disk, DATA", "Valkey's full copy", "s", true},
	{"rejoin-cold", "rejoin", "the same with [values on disk](values-on-disk.md)", "Valkey's full copy", "s", true},
	{"rejoin-loaded", "rejoin", "the same in memory, under the highest write load", "an idle group", "s", true},
	{"rejoin-latency", "rejoin", "p99 of `SET` at 200/s during a recovery", "the usual p99", "ms", true},
	{"restart-saved", "restart", "restart from a snapshot, DATA", "Valkey", "s", true},
	{"restart", "restart", "the same after `kill -9` at the end of loading them", "Valkey", "s", true},
	{"rejoin-copy", "rejoin", "lost disk with values on disk, DATA", "a plain copy of the files", "s", false},
	{"rejoin-distant", "rejoin-distant", "lost disk with values on disk and 20 ms between members, DATA", "no delay", "s", false},
	{"move", "move", "move of DATA", "the previous release", "MiB/s", false},
	{"move-large", "move-large", "move of DATA", "the previous release", "MiB/s", false},
	{"move-latency", "move-latency", "p99 of `SET` at 200/s during a move of DATA", "the usual p99", "ms", false},
	{"move-latency-large", "move-latency-large", "p99 of `SET` at 200/s during a move of DATA", "the usual p99", "ms", false},
	{"import-hashes", "import-hashes", "import of DATA", "Valkey's load", "s", false},
	{"import-strings", "import-strings", "import of DATA", "Valkey's load", "s", false},
	{"scripts", "scripts", "`EVALSHA` of a script that only reads", "`EVALSHA_RO`", "µs", false},
}

// bulkResults has the rounds of one [bulkRow].
type bulkResults struct {
	origin
	amount
	Rounds []pair `json:"rounds"`
}

// amount describes the data of a row.
type amount struct {
	Data  string `json:"data,omitempty"` // in words
	Keys  int    `json:"keys,omitempty"`
	Bytes int    `json:"bytes,omitempty"` // of all values
}

// bulkPart returns a part that measures some rows, by their names.
func bulkPart(name string, measure func(context.Context, *bench) (map[string]*bulkResults, error)) part {
	return part{name, valkey, func(ctx context.Context, b *bench, n *numbers) error {
		rows, err := measure(ctx, b)
		if err != nil {
			return err
		}
		if n.Bulk == nil {
			n.Bulk = make(map[string]*bulkResults)
		}
		for row, r := range rows {
			r.origin = b.origin
			n.Bulk[row] = r
		}
		return nil
	}}
}

// oneRow returns a part that measures the row of its name.
func oneRow(name string, measure func(context.Context, *bench) (*bulkResults, error)) part {
	return bulkPart(name, func(ctx context.Context, b *bench) (map[string]*bulkResults, error) {
		r, err := measure(ctx, b)
		return map[string]*bulkResults{name: r}, err
	})
}

// bulkCells is a row as a page shows it.
type bulkCells struct{ Title, Diskv, Reference, Theirs, Ratio string }

// bulkTable returns the measured rows of one of the pages.
func (n *numbers) bulkTable(forOperators bool) (table []bulkCells) {
	for _, row := range bulkRows {
		r := n.Bulk[row.name]
		if r == nil || row.forOperators != forOperators {
			continue
		}
		round, ratio := medianRound(r.Rounds)
		m := r.Rounds[round]
		title := strings.Replace(row.title, "DATA", r.Data, 1) + n.otherCommit(r.Commit)
		table = append(table, bulkCells{title, rounded(m.Diskv) + " " + row.unit, row.reference, rounded(m.Reference) + " " + row.unit, ratio.timesWithRange()})
	}
	return table
}

// ours returns diskv's figure in the table.
func (r *bulkResults) ours() float64 {
	round, _ := medianRound(r.Rounds)
	return r.Rounds[round].Diskv
}

func (r *bulkResults) perGiB() string         { return rounded(r.ours() * (1 << 30) / float64(r.Bytes)) }
func (r *bulkResults) perMillionKeys() string { return rounded(r.ours() * 1e6 / float64(r.Keys)) }
