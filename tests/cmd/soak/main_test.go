package main

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWrongUsage(t *testing.T) {
	for _, minutes := range []string{"0", "-1", "30m", "NaN", "Inf", "1e30"} {
		_, err := newPlan(minutes, "", nil)
		require.ErrorContains(t, err, "MINUTES=")
	}
	_, err := newPlan("", "x", nil)
	require.ErrorContains(t, err, "SEED=")
	_, err = newPlan("", "", []string{"sim", "simm"})
	require.ErrorContains(t, err, `no step "simm"`)
}

// sleeping returns a step of n parts.
func sleeping(name string, n int, each time.Duration, err error) step {
	return step{name: name, weight: 1, unit: "parts", run: func(s *search) error {
		s.total = n
		return s.parts(n, 1, func(int) error {
			time.Sleep(each)
			s.done.Add(1)
			return err
		})
	}}
}

func TestStepsShareTheTimeThatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := plan{budget: 10 * time.Minute, seed: 7, steps: []step{
			sleeping("long", 2, 4*time.Minute, nil),
			{name: "tool", weight: 1, tools: []string{"./absent"}},
			{name: "large", weight: 1, least: 200},
			sleeping("broken", 9, time.Minute, errors.New("a bug")),
			sleeping("many", 999, time.Second, nil),
		}}
		var out strings.Builder
		require.Equal(t, 1, p.run(t.Context(), &out))
		require.Contains(t, out.String(), `
STEP    RESULT   BUDGET  TIME    SEARCHED
long    ok       2m00s   4m00s   1 of 2 parts
tool    not run  1m30s   0m00s   needs ./absent: see docs/dev/testing.md
large   not run  2m00s   0m00s   needs a budget of 3m20s: raise MINUTES, or name fewer STEPS
broken  FAILED   3m00s   1m00s   1 of 9 parts: a bug
many    ok       5m00s   5m00s   300 of 999 parts
total   FAILED   10m00s  10m00s  2 of 5 steps are ok, SEED=7
`)
		p.steps = []step{sleeping("idle", 0, 0, nil)}
		require.Equal(t, 3, p.run(t.Context(), io.Discard))
	})
}

func TestAStepThatOverdrawsStarvesNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		picky := sleeping("picky", 1, time.Second, nil)
		picky.least = 50
		p := plan{budget: 3 * time.Minute, steps: []step{sleeping("slow", 1, 9*time.Minute, nil), picky, sleeping("many", 999, time.Second, nil)}}
		var out strings.Builder
		require.Zero(t, p.run(t.Context(), &out))
		require.Contains(t, out.String(), "30 of 999 parts")
	})
}

func TestAWholeSoakEndsEachList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := plan{budget: time.Minute, whole: true, steps: []step{sleeping("many", 999, time.Second, nil)}}
		var out strings.Builder
		require.Zero(t, p.run(t.Context(), &out))
		require.Contains(t, out.String(), "999 of 999 parts")
	})
}

func TestOnlyPassedTestsCount(t *testing.T) {
	const out = "--- PASS: TestAB (0s)\n--- SKIP: TestC (0s)\n"
	s := &search{out: io.Discard, total: 3}
	require.NoError(t, s.record(out, []string{"TestAB", "TestC"}))
	require.ErrorContains(t, s.record(out, []string{"TestA"}), "TestA has not run")
	require.Equal(t, "1 of 3 tests, 1 skipped", s.summary("tests"))
}

func TestTheDefaultBudgetRunsEachStep(t *testing.T) {
	p, err := newPlan("", "", nil)
	require.NoError(t, err)
	for i, s := range p.steps {
		require.Greater(t, p.allot(i, p.budget), s.leastBudget(), s.name)
	}
}
