package crashstates

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Options configures the test.
type Options struct {
	// Seed determines the choice of variants and, if States is set, of prefixes. It does
	// not determine the behaviour of the nodes.
	Seed uint64
	// Workloads are the names of the workloads to run. Empty means all.
	Workloads []string
	// Rounds is the length of each workload. 0 means 5.
	Rounds int
	// States limits the number of states per workload. 0 means no limit.
	States int
	// Chances is the number of random variants of each kind per prefix. 0 means 2.
	Chances int
	// Failures is the directory for a failed state. Empty means a new directory.
	Failures string
}

// Report summarises the workloads.
type Report []WorkloadReport

// WorkloadReport summarises one workload.
type WorkloadReport struct {
	Name       string
	Operations int
	Prefixes   int // tested prefixes
	Variants   int // tested variants, including repeated states
	States     int // different states, each recovered once
	Acks       int // all acknowledgements
	Marks      map[string]int
	Took       time.Duration
}

// String returns one line for each workload.
func (r Report) String() string {
	var b strings.Builder
	for _, w := range r {
		var marks []string
		for _, name := range slices.Sorted(maps.Keys(w.Marks)) {
			marks = append(marks, fmt.Sprintf("%s %d", name, w.Marks[name]))
		}
		fmt.Fprintf(&b, "%s: OK, %d operations, %d prefixes, %d variants, %d states recovered, %d acknowledged, %.0f s (%s)\n",
			w.Name, w.Operations, w.Prefixes, w.Variants, w.States, w.Acks, w.Took.Seconds(), strings.Join(marks, ", "))
	}
	return b.String()
}

// Progress reports the progress of a workload: tested prefixes, operations, and different
// states. It may be nil.
type Progress func(workload string, prefix, operations, states int)

// workloads maps names to workloads.
var workloads = map[string]func(context.Context, *run) ([]*trace, error){
	"single":  runSingle,
	"member":  runMember,
	"healing": runHealing,
	"values":  runValues,
}

// Names returns the names of the workloads.
func Names() []string { return slices.Sorted(maps.Keys(workloads)) }

// Run runs the workloads and tests the states that they may leave. It stops at the first
// wrong recovery with an error that wraps a *[Failure].
func Run(ctx context.Context, o Options, progress Progress) (Report, error) {
	o.Rounds, o.Chances = cmp.Or(o.Rounds, 5), cmp.Or(o.Chances, 2)
	if len(o.Workloads) == 0 {
		o.Workloads = Names()
	}
	sockets, err := os.MkdirTemp("", "diskv-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(sockets) }()
	var report Report
	for _, name := range o.Workloads {
		if workloads[name] == nil {
			return nil, fmt.Errorf("there is no workload %q: there are %s", name, strings.Join(Names(), ", "))
		}
		r := &run{Options: o, progress: progress, sockets: sockets, report: WorkloadReport{Name: name, Marks: map[string]int{}}}
		begun := time.Now()
		traces, err := workloads[name](ctx, r)
		for _, t := range traces {
			r.report.Operations += t.Position()
			t.count(r.report.Marks)
		}
		for i := 0; err == nil && i < len(traces); i++ {
			err = r.enumerate(ctx, traces[i])
		}
		if err != nil {
			return report, fmt.Errorf("workload %s: %w", name, err)
		}
		r.report.Took = time.Since(begun)
		report = append(report, r.report)
	}
	return report, nil
}

// run is the test of one workload.
type run struct {
	Options
	progress     Progress
	sockets      string // a real directory
	report       WorkloadReport
	valuesOnDisk bool
}

func (r *run) socket(name string) string { return "unix:" + filepath.Join(r.sockets, name) }

// cutSeed returns the seed for the power cut of a round.
func (r *run) cutSeed(round int) uint64 { return 1 + r.Seed*uint64(r.Rounds) + uint64(round) }
