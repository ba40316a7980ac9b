package powercut

import (
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"diskv/tests/support/process/workload"
)

// Result is the result on one file system.
type Result struct {
	FileSystem  string
	Cuts        int
	Unflushed   int   // cuts at which a drive had writes in its cache
	HungFlushes int   // that a member has reported
	BadSectors  int   // that a member has tried to read
	Writes      int64 // acknowledged

	Violation *workload.Violation // nil if all checks have passed
	Dir       string              // has the files of the violation
}

// Report is the result of a run.
type Report struct {
	Control bool
	Seed    uint64
	Took    time.Duration
	Results []*Result
}

// Passed reports whether the run has found no violation. A control passes if it has lost data on each file system.
func (r *Report) Passed() bool {
	for _, result := range r.Results {
		if !r.expects(result) {
			return false
		}
	}
	return true
}

func (r *Report) expects(result *Result) bool {
	if r.Control {
		return result.Violation != nil && (result.Violation.Kind == lostData || result.Violation.Kind == damage)
	}
	return result.Violation == nil
}

// violations returns what a run has found before it broke off, or nil.
func (r *Report) violations() (err error) {
	for _, x := range r.Results {
		if x.Violation != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w (see %s)", x.FileSystem, x.Violation, x.Dir))
		}
	}
	return err
}

// String returns a table, the violations, and the verdict.
func (r *Report) String() string {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "FILE SYSTEM\tCUTS\tWITH UNFLUSHED DATA\tHUNG FLUSHES\tBAD SECTORS\tWRITES\tRESULT")
	cuts := 0
	for _, x := range r.Results {
		outcome := "ok"
		if x.Violation != nil {
			outcome = x.Violation.Kind
		}
		_, _ = fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\t%s\n", x.FileSystem, x.Cuts, x.Unflushed, x.HungFlushes, x.BadSectors, x.Writes, outcome)
		cuts += x.Cuts
	}
	_ = table.Flush() // a builder cannot fail
	for _, x := range r.Results {
		if x.Violation != nil {
			_, _ = fmt.Fprintf(&b, "%s: %s\n", x.FileSystem, x.Violation.Text)
		}
		if x.Dir != "" {
			_, _ = fmt.Fprintf(&b, "%s: the logs and the disks are in %s\n", x.FileSystem, x.Dir)
		}
	}
	_, _ = fmt.Fprintf(&b, "%s (%d power cuts in %v, seed %d)\n", r.verdict(), cuts, r.Took.Round(time.Second), r.Seed)
	return b.String()
}

func (r *Report) verdict() string {
	switch {
	case r.Control && r.Passed():
		return "PASSED: a build without fdatasync loses data, as it must"
	case r.Control:
		return "FAILED: a build without fdatasync must lose data on each file system, or this test proves nothing there"
	case r.Passed():
		return "PASSED: no acknowledged write was lost"
	}
	return "FAILED"
}
