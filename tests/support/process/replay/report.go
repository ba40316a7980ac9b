package replay

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"diskv/tests/support/process/workload"
)

// Result is the result of a run.
type Result struct {
	Options
	workload.Totals
	Violation *workload.Violation // nil if the run has passed
	Took      time.Duration
	Faults    []*Record
	NoFUSE    error // the reason why the run omitted power cuts and disk errors

	ValueFiles, ColdReads uint64 // of the processes that run at the end

	tally tally
	moves int      // number of shard migrations
	names []string // of all members
}

// Jobs returns the number of jobs that workers have received.
func (r *Result) Jobs() int { return r.tally.jobs }

// verdict returns the result in one line.
func (r *Result) verdict() string {
	if r.Violation == nil {
		return "PASSED: nothing lost, nothing duplicated, all histories linearizable"
	}
	first, _, _ := strings.Cut(r.Violation.Error(), "\n")
	return "FAILED: " + first
}

// printer adds formatted text to a report.
type printer func(format string, args ...any)

// String returns the report, about one page.
func (r *Result) String() string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', tabwriter.AlignRight)
	p := func(format string, args ...any) { _, _ = fmt.Fprintf(table, format, args...) }
	p("%s\n\n", r.verdict())
	p("scenario %s, %d members, faults for %v, seed %d; took %v\n", r.Scenario, len(r.names), r.Duration, r.Seed, r.Took.Round(time.Second))
	p("\nOperations:\n\tsuccessful\tunknown\trefused\t\n")
	for _, v := range []workload.Verb{workload.Get, workload.Put, workload.Append, workload.Delete, workload.Incr, workload.Pop, workload.Transact, allVerbs} {
		count := func(o workload.Outcome) int { return r.tally.counts[category{v, o}] }
		p("%s\t%d\t%d\t%d\t\n", v, count(workload.OK), count(workload.Unknown), count(workload.Refused))
	}
	r.printFaults(p)
	r.printGaps(p)
	if r.Violation == nil {
		p("\nChecked:\n  %d keys have correct histories, with every acknowledged append exactly once.\n", r.Keys)
		p("  Transactions were strictly serializable, and pipelines ran in order.\n")
		p("  %d jobs were delivered once. The others stayed, unless their worker's connection or member failed.\n", r.Jobs())
		if r.Proxied > 0 {
			p("  %d increments through diskvd proxy ran exactly once, and its workers lost no job.\n", r.Proxied)
		}
		if r.Evicted > 0 {
			p("  %d keys of the cache were evicted, and none returned.\n", r.Evicted)
		}
		p("  %d later reads found the closed keys intact.\n", r.Rereads)
		p("  All members recovered from every fault, and applied the same slots. None panicked.\n")
		if r.ValuesOnDisk {
			p("  The members have %d value files, and have read %d cold values since their last starts.\n", r.ValueFiles, r.ColdReads)
		}
		if r.moves > 0 {
			p("  All %d shard migrations finished.\n", r.moves)
		}
	}
	_ = table.Flush()
	if r.Violation != nil {
		fmt.Fprintf(&text, "\n%v\n\nDetails: %s\nThe same faults again: crashreplay replay %s\n", r.Violation, filepath.Join(r.Dir, violationName), r.Dir)
	}
	return text.String() + "\nTimeline: " + filepath.Join(r.Dir, pageName) + "\n"
}

func (r *Result) printFaults(p printer) {
	type summary struct {
		count, members  int
		sum, worst, gap time.Duration
	}
	byKind := make(map[string]summary)
	for _, f := range r.Faults {
		s, recovery := byKind[f.Kind], max(0, f.To-f.Healed)
		s.count++
		s.members += len(f.Members)
		s.sum, s.worst = s.sum+recovery, max(s.worst, recovery)
		for _, g := range r.tally.gaps {
			if f.overlaps(g) {
				s.gap = max(s.gap, g.length)
			}
		}
		byKind[f.Kind] = s
	}
	p("\nFaults: %d\n", len(r.Faults))
	if r.NoFUSE != nil {
		p("No power cuts and disk errors: %v\n", r.NoFUSE)
	}
	p("\tfaults\tmembers\tmean recovery\tlongest recovery\tlongest gap\t\n")
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		s := byKind[kind]
		p("%s\t%d\t%d\t%v\t%v\t%v\t\n", kind, s.count, s.members, ms(s.sum/time.Duration(s.count)), ms(s.worst), ms(s.gap))
	}
}

// printGaps prints the total of all gaps, and the five longest.
func (r *Result) printGaps(p printer) {
	gaps := slices.SortedFunc(slices.Values(r.tally.gaps), func(a, b gap) int { return cmp.Compare(b.length, a.length) })
	var sum time.Duration
	for _, g := range gaps {
		sum += g.length
	}
	p("\nGaps of %v or more without a successful reply: %d, %v in total\n", shortestGap, len(gaps), ms(sum))
	for _, g := range gaps[:min(5, len(gaps))] {
		p("  %s\n", r.describeGap(g))
	}
}

func (r *Result) describeGap(g gap) string {
	var kinds []string
	for _, f := range r.Faults {
		if f.overlaps(g) {
			kinds = append(kinds, f.Kind)
		}
	}
	return fmt.Sprintf("%v at %v, during %s", ms(g.length), ms(g.from), cmp.Or(strings.Join(kinds, ", "), "no fault"))
}

func (f *Record) overlaps(g gap) bool {
	return f.From <= g.from+g.length && (f.To == 0 || f.To >= g.from)
}

func ms(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
