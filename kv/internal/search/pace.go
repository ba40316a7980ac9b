package search

import (
	"slices"
	"time"
)

// Each step of a scan or a drop delays the commands of its slot, and no fixed size suits both a fast and a slow disk. But the leader
// proposes one slot after the other while such work lasts, so the log time between two slots is about the latency of a write. A step
// takes a share of that time. When no client writes, steps are longer, and the work ends sooner.

// The numbers belong to the log format. A unit of work is about a nanosecond.
const (
	minStep, maxStep = 32 << 10, 512 << 10 // while clients write; a step adds to the time that sizes the next one
	quietStep        = 4 << 20
	stepShare        = 6 // divides the time since the last slot
	quietTime        = 250 * time.Millisecond
)

// pace sizes the steps. It is zero while there are none to take.
type pace struct {
	quietIn time.Duration // the log time that must pass without a write before steps become long
}

// next counts the time since the last slot, and returns the work of the present slot's step.
func (p *pace) next(elapsed time.Duration) (work int) {
	p.quietIn = max(p.quietIn-elapsed, 0)
	if p.quietIn == 0 {
		return quietStep
	}
	return min(max(int(elapsed/stepShare), minStep), maxStep)
}

// StepWork advances the pace at the start of a batch, and returns the work for [Set.Step] or [Set.StepDrop].
func (s *Set) StepWork(elapsed time.Duration) int {
	if !s.incremental() {
		return slotStep
	}
	return s.pace.next(elapsed)
}

// hasSteps reports whether a scan or a drop is unfinished.
func (s *Set) hasSteps() bool { return len(s.drops) > 0 || slices.ContainsFunc(s.list, scanning) }

// Hurries reports whether a scan would advance by a short step in the next batch, which should therefore follow at once.
func (s *Set) Hurries() bool {
	return s.stepping && s.incremental() && s.Scanning() && s.scanLimits().Free > 0
}
