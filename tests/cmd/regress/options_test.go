package main

import (
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBadCommandLines(t *testing.T) {
	t.Setenv("TURN", "")
	for line, want := range map[string]string{
		"-fast":                         "-help lists the flags",
		"sidekiq":                       "select programs with -run",
		"-release bin":                  "as in 0.6=DIR",
		"-release 0.6=a -release 0.6=b": "only once",
		"-record":                       "-record needs the releases",
		"-run (":                        "-run: error parsing regexp",
		"-run nothing-like-this":        "no program matches",
		"-build absent":                 "absent/diskvd is no program",
	} {
		require.ErrorContains(t, regress(t.Context(), strings.Fields(line), io.Discard, io.Discard), want, line)
	}
	t.Setenv("TURN", "next")
	require.ErrorContains(t, regress(t.Context(), nil, io.Discard, io.Discard), "give a whole number")
}

func selected(t *testing.T, line string) []testCase {
	t.Helper()
	o, err := parseOptions(strings.Fields(line), io.Discard)
	require.NoError(t, err)
	cases, err := o.selectCases()
	require.NoError(t, err)
	return cases
}

func TestConsecutiveTurnsTakeEachCaseOnce(t *testing.T) {
	taken := make(map[string]int)
	for turn := range turns {
		t.Setenv("TURN", strconv.Itoa(40+turn))
		for _, c := range selected(t, "") {
			taken[c.String()]++
		}
	}
	for _, c := range allCases() {
		require.Equal(t, 1, taken[c.String()], c.String())
	}
	require.Len(t, selected(t, "-release 0.6=dir"), len(allCases()), "a run with releases takes no sample")
}
