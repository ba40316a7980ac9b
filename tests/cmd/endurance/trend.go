package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"
)

// series holds the samples of one quantity.
type series struct {
	title, owner string
	// A trend must exceed both the slack and this share of the first floor.
	slack, share float64
	timed        bool // it also rises when the machine gets slower

	times  []time.Duration
	values []float64
}

func (s *series) add(at time.Duration, value float64) {
	s.times = append(s.times, at)
	s.values = append(s.values, value)
}

const (
	windows = 4
	// The warm-up is a quarter of the run, but at least leastWarmUp. The tables of the members fill in that time.
	leastWarmUp = time.Minute
	leastWindow = 15 * time.Second
	// Shorter windows than longWindow see only a part of the cycles of sizes, snapshots and faults, and get more slack.
	longWindow, shortSlack = 5 * time.Minute, 4
	// leastSamples are needed in each window.
	leastSamples = 5
	// floorQuantile passes over garbage, the log between two snapshots, and the delays of faults.
	floorQuantile = 0.1
)

func quantile(values []float64, q float64) float64 {
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)-1))]
}

// cut returns the beginning and the length of the windows of a run.
func cut(elapsed time.Duration) (first, length time.Duration) {
	first = max(elapsed/4, leastWarmUp)
	return first, (elapsed - first) / windows
}

// levels returns a quantile of each window, or nil if the samples are too few.
func (s *series) levels(elapsed time.Duration, q float64) (levels []float64) {
	first, length := cut(elapsed)
	if length < leastWindow {
		return nil
	}
	var parts [windows][]float64
	for i, at := range s.times {
		if at >= first {
			k := min((at-first)/length, windows-1)
			parts[k] = append(parts[k], s.values[i])
		}
	}
	for _, part := range parts {
		if len(part) < leastSamples {
			return nil
		}
		levels = append(levels, quantile(part, q))
	}
	return levels
}

// The verdicts on a series.
const (
	steady, rising = "steady", "RISING"
	tooShort       = "too few samples"
	slowerMachine  = "not judged: the machine got slower"
)

// judge returns the floors of a series in the windows of a run, and their verdict.
func (s *series) judge(machine series, elapsed time.Duration) (floors []float64, verdict string) {
	floors = s.levels(elapsed, floorQuantile)
	if floors == nil {
		return nil, tooShort
	}
	for i := 1; i < windows; i++ {
		if floors[i] <= floors[i-1] {
			return floors, steady
		}
	}
	slack := max(s.slack, s.share*floors[0])
	if _, length := cut(elapsed); length < longWindow {
		slack *= shortSlack
	}
	if floors[windows-1]-floors[0] <= slack {
		return floors, steady
	}
	if own := machine.levels(elapsed, 0.5); s.timed && (own == nil || own[windows-1] > 1.25*own[0]) {
		return floors, slowerMachine
	}
	return floors, rising
}

// report prints a table of all series, and returns an error for each trend.
func report(out io.Writer, all []series, machine series, elapsed time.Duration) (trends error) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, "SERIES\tOF\tFLOOR IN EACH WINDOW\tHIGHEST\tVERDICT")
	for _, s := range all {
		if len(s.values) == 0 {
			trends = errors.Join(trends, fmt.Errorf("there is no sample of %s (%s)", s.title, s.owner))
			continue
		}
		floors, verdict := s.judge(machine, elapsed)
		_, _ = fmt.Fprintf(table, "%s\t%s\t%.1f\t%.1f\t%s\n", s.title, s.owner, floors, quantile(s.values, 1), verdict)
		if verdict == rising {
			trends = errors.Join(trends, fmt.Errorf("%s (%s) rises from %.1f to %.1f", s.title, s.owner, floors[0], floors[windows-1]))
		}
	}
	return errors.Join(trends, table.Flush())
}
