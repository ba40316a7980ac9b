package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// confirmations is the number of further runs in which a surprise must return.
const confirmations = 2

// runner runs the cases one after the other, so that they do not compete for the CPU.
type runner struct {
	present  build
	releases []build // without any, the recorded counts stand in
	recorded record
	progress io.Writer
}

// row is a judged case.
type row struct {
	comparison
	findings []finding
}

func (r *runner) examineAll(ctx context.Context, cases []testCase) (rows []row, _ error) {
	begun := time.Now()
	for i, c := range cases {
		examined, err := r.examine(ctx, c)
		if ctx.Err() != nil {
			return nil, errors.New("interrupted")
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, examined)
		_, _ = fmt.Fprintf(r.progress, "%3d/%d %4.0f s  %v: %s\n", i+1, len(cases), time.Since(begun).Seconds(), c, verdict(examined.findings))
		for _, line := range explain([]row{examined}, worse) {
			_, _ = fmt.Fprintln(r.progress, line)
		}
	}
	return rows, nil
}

// examine judges a case, and repeats it while a surprise stands.
func (r *runner) examine(ctx context.Context, c testCase) (row, error) {
	var last row
	for attempt := range 1 + confirmations {
		compared, err := r.compare(ctx, c)
		if err != nil {
			return row{}, err
		}
		findings := judge(compared, listed)
		if attempt > 0 {
			findings = confirm(last.findings, findings)
		}
		last = row{compared, findings}
		if !slices.ContainsFunc(findings, finding.surprises) {
			break
		}
	}
	return last, nil
}

// compare runs a case on each build. Their runs follow each other directly, so that all meet the same load of the machine.
func (r *runner) compare(ctx context.Context, c testCase) (_ comparison, err error) {
	compared := comparison{testCase: c, live: len(r.releases) > 0}
	if !compared.live {
		compared.releases = r.recorded[c.String()]
	}
	for _, b := range r.releases {
		if !c.runsOn(b.name) {
			continue
		}
		o, err := runCase(ctx, b, c)
		if err != nil {
			return compared, err
		}
		compared.releases = append(compared.releases, o)
	}
	compared.now, err = runCase(ctx, r.present, c)
	return compared, err
}
