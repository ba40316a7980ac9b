package main

import (
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgramsHaveNamesAndSettings(t *testing.T) {
	seen := make(map[string]bool)
	for _, p := range programs {
		require.Regexp(t, `^[a-z0-9-]+$`, p.name)
		require.False(t, seen[p.name], "two programs are called %s", p.name)
		require.NotZero(t, p.on, "%s has no setting", p.name)
		seen[p.name] = true
	}
}

func TestListedEntriesAreComplete(t *testing.T) {
	for _, e := range listed {
		i := slices.IndexFunc(programs, func(p program) bool { return p.name == e.program })
		require.NotEqual(t, -1, i, "no program is called %s", e.program)
		require.NotZero(t, e.on, e.program)
		require.Zero(t, e.on&^programs[i].on, "%s does not run in all of %v", e.program, e.on)
		require.Contains(t, []status{known, accepted}, e.status, e.program)
		require.NotEmpty(t, e.aspects, e.program)
		require.NotEmpty(t, e.reason, e.program)
		_, err := regexp.Compile(e.text)
		require.NoError(t, err, e.program)
		if slices.Contains(e.aspects, failure) {
			require.Equal(t, known, e.status, "%s: only a cost can be accepted", e.program)
			require.NotEmpty(t, e.text, "%s must name its failure", e.program)
		}
	}
}

func TestTheProxyRunsOnlyOnReleasesThatHaveIt(t *testing.T) {
	require.True(t, testCase{setting: leader}.runsOn("0.5"))
	require.False(t, testCase{setting: fullProxy}.runsOn("0.5"))
	require.True(t, testCase{setting: proxy}.runsOn("0.6"))
	require.True(t, testCase{setting: proxy}.runsOn("0.10"))
}
