// Command soak runs the searches that are too long or too random for CI, within a time budget.
// Start it with make soak, or with tests/soak.sh [STEP...].
//
// The steps share MINUTES (30) by their weights, compiling included. Each takes its share of the time
// that is left, so the later steps inherit what an earlier one saves or overdraws. But each keeps half of
// its planned time, so a slow machine makes the run longer, and drops no step. No search is killed at its deadline,
// because that would hide a hang. It stops by itself: it tries no further seed, or begins no further part
// of its list. SEED orders these lists, so other runs cover other parts. With WHOLE=yes, as in make soak-whole,
// each list runs to its end, however long that takes.
//
// The table at the end has a result for each step:
//
//	ok       it has searched something, and found nothing
//	FAILED   a command has failed, hung or been interrupted
//	not run  a tool is missing, the time is too short, or all its tests skip themselves
//
// The exit status is 0 if all steps are ok, 1 if one has failed, 2 for wrong usage, and otherwise 3.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

const (
	passed = "ok"
	failed = "FAILED"
	notRun = "not run"
)

func main() {
	p, err := newPlan(os.Getenv("MINUTES"), os.Getenv("SEED"), os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "soak:", err)
		os.Exit(2)
	}
	p.whole = os.Getenv("WHOLE") == "yes"
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	status := p.run(ctx, os.Stdout)
	stop()
	os.Exit(status)
}

// plan is what the user has asked for.
type plan struct {
	budget time.Duration
	seed   uint64
	steps  []step
	whole  bool
}

func newPlan(minutes, seed string, names []string) (plan, error) {
	const week = 7 * 24 * 60
	m, err := strconv.ParseFloat(cmp.Or(minutes, "30"), 64)
	inRange := m > 0 && m <= week
	if err != nil || !inRange {
		return plan{}, fmt.Errorf("MINUTES=%q: give a number above 0 and up to %d, such as 30", minutes, week)
	}
	p := plan{budget: time.Duration(m * float64(time.Minute)), seed: 1 + rand.Uint64N(1<<24)}
	if seed != "" {
		p.seed, err = strconv.ParseUint(seed, 10, 62)
		if err != nil || p.seed == 0 {
			return plan{}, fmt.Errorf("SEED=%q: give a whole number above 0, of up to 18 digits", seed)
		}
	}
	var known []string
	for _, s := range steps {
		known = append(known, s.name)
		if len(names) == 0 || slices.Contains(names, s.name) {
			p.steps = append(p.steps, s)
		}
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return plan{}, fmt.Errorf("there is no step %q: choose from %s", name, strings.Join(known, " "))
		}
	}
	return p, nil
}

// run runs the steps, prints the table, and returns the exit status.
func (p plan) run(ctx context.Context, out io.Writer) int {
	begun := time.Now()
	rows := []string{"STEP\tRESULT\tBUDGET\tTIME\tSEARCHED"}
	results := map[string]int{}
	for i, s := range p.steps {
		budget := p.allot(i, time.Since(begun))
		_, _ = fmt.Fprintf(out, "\n== %s for %s (after %s, SEED=%d)\n", s.name, clock(budget), clock(time.Since(begun)), p.seed)
		start := time.Now()
		result, note := s.judge(&search{ctx: ctx, out: out, seed: p.seed, deadline: start.Add(budget), whole: p.whole})
		_, _ = fmt.Fprintf(out, "%s: %s\n", result, note)
		results[result]++
		rows = append(rows, row(s.name, result, budget, time.Since(start), note))
	}
	total, status := passed, 0
	if results[failed] > 0 {
		total, status = failed, 1
	} else if results[notRun] > 0 {
		total, status = "incomplete", 3
	}
	note := fmt.Sprintf("%d of %d steps are ok, SEED=%d", results[passed], len(p.steps), p.seed)
	rows = append(rows, row("total", total, p.budget, time.Since(begun), note))
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintf(table, "\n%s\n", strings.Join(rows, "\n"))
	_ = table.Flush()
	return status
}

// allot returns the budget of step i: its share of the time that is left, but at least half of its share of the whole.
func (p plan) allot(i int, spent time.Duration) time.Duration {
	s := p.steps[i]
	planned := s.share(p.budget, p.steps)
	floor := min(max(planned/2, s.leastBudget()+time.Second), planned)
	return max(s.share(p.budget-spent, p.steps[i:]), floor)
}

// share returns the part of some time that the step gets among others, which include it.
func (st step) share(d time.Duration, among []step) time.Duration {
	weights := 0
	for _, s := range among {
		weights += s.weight
	}
	return d / time.Duration(weights) * time.Duration(st.weight)
}

func (st step) leastBudget() time.Duration { return time.Duration(max(st.least, 1)) * time.Second }

// judge runs a step if it can, and returns its result with a note for the table.
func (st step) judge(s *search) (result, note string) {
	for _, tool := range st.tools {
		if _, err := exec.LookPath(tool); err != nil {
			return notRun, "needs " + tool + ": see docs/dev/testing.md"
		}
	}
	if s.ctx.Err() != nil {
		return notRun, "interrupted"
	}
	if least := st.leastBudget(); s.left() < least {
		return notRun, "needs a budget of " + clock(least) + ": raise MINUTES, or name fewer STEPS"
	}
	err := st.run(s)
	note = s.summary(st.unit)
	if err != nil {
		return failed, note + ": " + err.Error()
	}
	if s.done.Load() == 0 {
		return notRun, note
	}
	return passed, note
}

func row(name, result string, budget, took time.Duration, note string) string {
	return strings.Join([]string{name, result, clock(budget), clock(took), note}, "\t")
}

func clock(d time.Duration) string {
	seconds := int(d.Round(time.Second).Seconds())
	return fmt.Sprintf("%dm%02ds", seconds/60, seconds%60)
}
