package powercut

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process/workload"
)

// played returns the names of the scenarios of a plan, by their layouts.
func played(rounds int, scenarios []Scenario, seed uint64) map[layout][]string {
	names := map[layout][]string{}
	for _, sc := range plan(rounds, scenarios, rand.New(rand.NewPCG(seed, 0))) {
		for _, round := range sc.rounds {
			names[sc.layout] = append(names[sc.layout], round.Name)
		}
	}
	return names
}

func TestAShortPlanHasEachLayoutAndScenario(t *testing.T) {
	for seed := range uint64(20) {
		names := played(16, Scenarios, seed)
		require.Equal(t, names, played(16, Scenarios, seed))
		require.Len(t, names, len(layouts))
		require.Subset(t, append(names[layout{3, false}], names[layout{3, true}]...), ScenarioNames())
		require.ElementsMatch(t, []string{"load", "twice", "kill", "stop", "hung-flush"},
			append(names[layout{1, false}], names[layout{1, true}][0]))
	}
}

func TestAPlanHasTheRoundsThatWereAskedFor(t *testing.T) {
	onlyForGroups := []Scenario{{needsGroup: true}}
	for _, scenarios := range [][]Scenario{Scenarios, onlyForGroups} {
		for rounds := 1; rounds < 200; rounds++ {
			total := 0
			for _, sc := range plan(rounds, scenarios, rand.New(rand.NewPCG(1, 0))) {
				require.LessOrEqual(t, len(sc.rounds), maxRounds)
				require.False(t, sc.members == 1 && sc.rounds[0].needsGroup)
				total += len(sc.rounds)
			}
			require.Equal(t, rounds, total)
		}
	}
}

func TestAControlMustLoseDataOnEachFileSystem(t *testing.T) {
	clean := &Result{FileSystem: "ext4"}
	lost := &Result{FileSystem: "xfs", Violation: &workload.Violation{Kind: lostData}}
	stuck := &Result{FileSystem: "btrfs", Violation: &workload.Violation{Kind: "service"}}
	for i, c := range []struct {
		control bool
		results []*Result
		want    string
	}{
		{false, []*Result{clean}, "PASSED"},
		{false, []*Result{clean, lost}, "FAILED"},
		{false, []*Result{stuck}, "FAILED"},
		{true, []*Result{lost}, "PASSED"},
		{true, []*Result{lost, clean}, "FAILED"},
		{true, []*Result{lost, stuck}, "FAILED"},
	} {
		report := &Report{Control: c.control, Results: c.results}
		require.Equal(t, c.want == "PASSED", report.Passed(), "case %d", i)
		require.Contains(t, report.String(), "\n"+c.want, "case %d", i)
	}
}

func TestARunThatBreaksOffKeepsItsViolations(t *testing.T) {
	report := &Report{Results: []*Result{{FileSystem: "ext4"}}}
	require.NoError(t, report.violations())
	report.Results = append(report.Results, &Result{FileSystem: "xfs", Dir: "kept", Violation: &workload.Violation{Kind: lostData, Text: "a key is gone"}})
	require.ErrorContains(t, report.violations(), "a key is gone (see kept)")
}

func TestTheControlStillFitsTheSource(t *testing.T) {
	source, err := os.ReadFile(filepath.Join("../../../..", syncFile))
	require.NoError(t, err)
	edited, err := withoutFdatasync(source)
	require.NoError(t, err)
	require.NotContains(t, string(edited), "Fdatasync")
	_, err = withoutFdatasync(edited)
	require.ErrorContains(t, err, "0 times instead of once")
}
