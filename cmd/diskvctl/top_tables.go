package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"diskv/internal/bytesize"
	"diskv/internal/state/top"
)

// This file has the tables of top about keys and programs.

// readTables adds up the reports of all members. One member of each group scans its keys. A member that fails or refuses contributes nothing.
func (t *topRun) readTables(ctx context.Context, s *clusterStatus) *top.Report {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	sum := top.New()
	var adding sync.Mutex
	var asking sync.WaitGroup
	for _, g := range s.Groups {
		if g.Standing == "shardmasters" {
			continue
		}
		members := slices.DeleteFunc(slices.Clone(g.probed), func(m member) bool { return m.err != nil })
		if len(members) < len(g.probed) {
			adding.Lock()
			sum.Add(&top.Report{Needs: []string{needsAnswers}})
			adding.Unlock()
		}
		scanner := t.scannerOf(members)
		for _, m := range members {
			asking.Go(func() {
				r := t.askTables(ctx, m.address, m.address == scanner)
				adding.Lock()
				defer adding.Unlock()
				sum.Add(r)
			})
		}
	}
	asking.Wait()
	return sum
}

// scannerOf returns the address of the member that scans the keys of its group. It stays the same while it is ready, because another
// one would begin anew. The leader is the first choice: its data is never behind.
func (t *topRun) scannerOf(members []member) string {
	fitness := func(m member) int {
		switch {
		case !m.ready():
			return 0
		case t.scanners[m.address]:
			return 3
		case m.role() == "leader":
			return 2
		}
		return 1
	}
	if len(members) == 0 {
		return ""
	}
	best := slices.MaxFunc(members, func(a, b member) int { return fitness(a) - fitness(b) })
	for _, m := range members {
		t.scanners[m.address] = m.address == best.address
	}
	return best.address
}

// needsAnswers stands among the needs of a report for a member that has not answered.
const needsAnswers = "an answer from each member"

func (t *topRun) askTables(ctx context.Context, address string, withKeys bool) *top.Report {
	command := []string{top.Command}
	if withKeys {
		command = append(command, top.WithKeys)
	}
	r := top.New()
	v, err := t.app.client.Ask(ctx, address, command...)
	if err != nil || json.Unmarshal(v.Str, r) != nil {
		return new(top.Report)
	}
	return r
}

// freshScanWait is the time for which top waits for a scan under way, although it has the result of an earlier one.
const freshScanWait = 5 * time.Second

// awaitScan waits for the prefixes and the queues, which a printed frame must have.
func (t *topRun) awaitScan(ctx context.Context) {
	const poll = 250 * time.Millisecond
	begun, told := time.Now(), false
	for {
		scan := t.last.tables.Scan
		if scan == nil || scan.Age != nil && (scan.Progress == nil || time.Since(begun) > freshScanWait) {
			return
		}
		if !told && time.Since(begun) > time.Second {
			t.app.Warnf("the members scan their keys first, which takes about 5 seconds for each million")
			told = true
		}
		if !sleep(ctx, poll) {
			return
		}
		if _, err := t.next(ctx); err != nil {
			return // the next reading reports it
		}
	}
}

// topTable is a table whose last rows may be left out.
type topTable struct {
	head []string
	rows [][]string
}

func tableOf[Row any](rows []Row, format func(*Row) []string, head ...string) topTable {
	t := topTable{head: head}
	for i := range rows {
		t.rows = append(t.rows, format(&rows[i]))
	}
	return t
}

// reportTables returns the tables of a report. Its names have their escapes already.
func reportTables(r *top.Report) []topTable {
	prefixes := "PREFIX"
	if r.Scan != nil && r.Scan.Age != nil && *r.Scan.Age >= 10 {
		prefixes += fmt.Sprintf(" (%s ago)", roughly(*r.Scan.Age))
	}
	return []topTable{
		tableOf(r.Prefixes, prefixRow, "MEMORY", "DISK", "KEYS", "NO TTL", prefixes, "LARGEST KEY"),
		tableOf(r.Queues, queueRow, "LENGTH", "GROWTH/S", "EMPTY IN", "SIZE", "DISK", "TYPE", "QUEUE"),
		tableOf(r.Programs, programRow, "CMD/S", "IN/S", "OUT/S", "CONNS", "HOST", "USER", "PROGRAM"),
		tableOf(r.HotKeys, hotKeyRow, "CMD/S", "HOT KEY"),
	}
}

// reportNotes returns the lines that explain missing tables.
func reportNotes(r *top.Report) (notes []string) {
	if s := r.Scan; s != nil && s.Age == nil && s.Progress != nil {
		notes = append(notes, fmt.Sprintf("scanning the keys for prefixes and queues: %.0f%%", 100**s.Progress))
	}
	if len(r.Needs) > 0 {
		notes = append(notes, "some keys or programs are hidden: they need "+strings.Join(slices.Sorted(slices.Values(r.Needs)), " and "))
	}
	return notes
}

func diskCell(bytes int64) string {
	if bytes == 0 {
		return "-"
	}
	return bytesize.Format(bytes)
}

func prefixRow(p *top.Prefix) []string {
	return []string{bytesize.Format(p.Memory), diskCell(p.Disk), fmt.Sprint(p.Keys), fmt.Sprint(p.Lasting), inDatabase(p.DB, p.Name), p.Largest}
}

func queueRow(q *top.Queue) []string {
	length, growth, emptyIn := "on disk", "-", "-"
	if q.Length != nil {
		length = fmt.Sprint(*q.Length)
	}
	switch g := q.Growth; {
	case g == nil:
	case *g > 0:
		growth = "+" + rate(*g)
		emptyIn = "never"
	case *g < 0:
		growth = "-" + rate(-*g)
	default:
		growth = "0"
	}
	if q.EmptyIn != nil {
		emptyIn = roughly(*q.EmptyIn)
	}
	return []string{length, growth, emptyIn, bytesize.Format(q.Bytes), diskCell(q.Disk), q.Type, inDatabase(q.DB, q.Name)}
}

func programRow(p *top.Program) []string {
	name := cmp.Or(p.Name, p.Library, "-")
	if p.Name != "" && p.Library != "" {
		name += " (" + p.Library + ")"
	}
	return []string{
		rate(p.Commands), bytesize.Format(int64(p.BytesIn)), bytesize.Format(int64(p.BytesOut)), fmt.Sprint(p.Connections), cmp.Or(p.Host, "-"), cmp.Or(p.User, "-"), name,
	}
}

func hotKeyRow(k *top.HotKey) []string { return []string{rate(k.Commands), inDatabase(k.DB, k.Name)} }

func inDatabase(db int, name string) string {
	if db == 0 {
		return name
	}
	return fmt.Sprintf("%s (db %d)", name, db)
}

// roughly formats seconds in their largest unit.
func roughly(seconds float64) string {
	const minute, hour, day = 60, 3600, 86400
	switch {
	case seconds < 2*minute:
		return fmt.Sprintf("%.0fs", seconds)
	case seconds < 2*hour:
		return fmt.Sprintf("%.0fm", seconds/minute)
	case seconds < 2*day:
		return fmt.Sprintf("%.0fh", seconds/hour)
	}
	return fmt.Sprintf("%.0fd", seconds/day)
}
