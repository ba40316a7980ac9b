package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachCaseHasRecordedCounts(t *testing.T) {
	r, err := parseRecord(recordedCounts)
	require.NoError(t, err)
	require.NoError(t, r.covers(allCases()))
}

func TestRecordKeepsWhatHasNotRun(t *testing.T) {
	queue, lock := testCase{program{name: "queue"}, leader}, testCase{program{name: "lock"}, fullNode}
	r, err := parseRecord("queue at leader\t0.5\t1\t2\t0000000a\nremoved at node\t0.5\t1\t2\t0000000b\n")
	require.NoError(t, err)
	require.ErrorContains(t, r.covers([]testCase{queue, lock}), "make regress-record RUN='^(lock)$'")

	releases := []outcome{{build: "0.5", digest: 255, slots: 3, logBytes: 4}, {build: "0.6", failures: []string{"SET got OOM"}}}
	r.update([]row{{testCase: lock, releases: releases}})
	read, err := parseRecord(r.format([]testCase{queue, lock}))
	require.NoError(t, err)
	require.Equal(t, record{"queue at leader": r["queue at leader"], "lock at node/full": releases}, read)
}

func TestDamagedRecordNamesItsLine(t *testing.T) {
	for _, line := range []string{"queue at leader\t0.5", "queue at leader\t0.5\tmany\t2\t0a"} {
		_, err := parseRecord("# comment\n" + line)
		require.ErrorContains(t, err, "counts.tsv:2:")
	}
}
