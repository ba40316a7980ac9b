package main

import (
	"context"
	"strings"
)

// bulkRow is a row in one of the tables below. It compares diskv with a reference.
type bulkRow struct {
	name, part       string
	title, reference string // DATA in the title stands for the measured data
	unit             string // of both figures
	table            string
}

// The tables, as the templates name them. The last one is on the page for developers.
const (
	sharedTable    = "shared"
	setupsTable    = "setups"
	failoverTable  = "failover"
	recoveryTable  = "recovery"
	developerTable = "developers"
)

// tailUnit is the unit of the rows that have a p99.
const tailUnit = "ms"

var bulkRows = []bulkRow{
	{"shared-mixed", "shared", "pipelines of 100 commands: `GET`, with 20 % `SET`", valkey, "commands/s", sharedTable},
	{"shared-ioredis", "shared", "ioredis with 200 callers: `GET`, with 20 % `SET`", valkey, "commands/s", sharedTable},
	{"shared-bullmq", "shared", "BullMQ with 50 jobs under way, from `add` to completion", valkey, "jobs/s", sharedTable},
	{"proxy-clients", "proxy", "through the proxy: `SET`, 64 clients", valkey, "commands/s", setupsTable},
	{"proxy-mixed", "proxy", "through the proxy: pipelines of 100", valkey, "commands/s", setupsTable},
	{"slow-disk-clients", "slow-disk", "slow disks: `SET`, 64 clients", valkey, "commands/s", setupsTable},
	{"slow-disk-mixed", "slow-disk", "slow disks: pipelines of 100", valkey, "commands/s", setupsTable},
	{"everysec-clients", "everysec", "the usual Redis: `SET`, 64 clients", valkey, "commands/s", setupsTable},
	{"everysec-mixed", "everysec", "the usual Redis: pipelines of 100", valkey, "commands/s", setupsTable},
	{"failover-crash", "failover", "the leader crashes", "a planned stop", "s", failoverTable},
	{"failover-hang", "failover", "the leader hangs", "a planned stop", "s", failoverTable},
	{"rejoin-small", "rejoin-small", "lost disk, DATA", "Valkey's full copy", "s", recoveryTable},
	{"rejoin-large", "rejoin", "lost disk, DATA", "Valkey's full copy", "s", recoveryTable},
	{"rejoin-cold", "rejoin", "the same with [values on disk](values-on-disk.md)", "Valkey's full copy", "s", recoveryTable},
	{"rejoin-loaded", "rejoin", "the same in memory, under the highest write load", "an idle group", "s", recoveryTable},
	{"rejoin-latency", "rejoin", "p99 of `SET` at 200/s during a recovery", "the usual p99", tailUnit, recoveryTable},
	{"restart-saved", "restart", "restart from a snapshot, DATA", "Valkey", "s", recoveryTable},
	{"restart", "restart", "the same after `kill -9` at the end of loading them", "Valkey", "s", recoveryTable},
	{"rejoin-copy", "rejoin", "lost disk with values on disk, DATA", "a plain copy of the files", "s", developerTable},
	{"rejoin-distant", "rejoin-distant", "lost disk with values on disk and 20 ms between members, DATA", "no delay", "s", developerTable},
	{"move", "move", "move of DATA", "the previous release", "MiB/s", developerTable},
	{"move-large", "move-large", "move of DATA", "the previous release", "MiB/s", developerTable},
	{"move-latency", "move-latency", "p99 of `SET` at 200/s during a move of DATA", "the usual p99", tailUnit, developerTable},
	{"move-latency-large", "move-latency-large", "p99 of `SET` at 200/s during a move of DATA", "the usual p99", tailUnit, developerTable},
	{"import-hashes", "import-hashes", "import of DATA", "Valkey's load", "s", developerTable},
	{"import-strings", "import-strings", "import of DATA", "Valkey's load", "s", developerTable},
	{"scripts", "scripts", "`EVALSHA` of a script that only reads", "`EVALSHA_RO`", "µs", developerTable},
}

// bulkResults has the rounds of one [bulkRow].
type bulkResults struct {
	origin
	amount
	Rounds   []pair `json:"rounds"`
	Unpaused bool   `json:"unpaused,omitempty"` // no round had stolen time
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

// bulkTable returns the measured rows of a table.
func (n *numbers) bulkTable(name string) (table []bulkCells) {
	for _, row := range bulkRows {
		r := n.Bulk[row.name]
		if r == nil || row.table != name || row.unit == tailUnit && !r.Unpaused {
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

func (r *bulkResults) ratio() string {
	_, ratio := medianRound(r.Rounds)
	return ratio.timesWithRange()
}
