package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func namesOf(t *testing.T, list string) (names []string) {
	t.Helper()
	parts, err := parseParts(list)
	require.NoError(t, err)
	for _, p := range parts {
		names = append(names, p.name)
	}
	return names
}

func TestPartsAreSelectedAloneOrTogether(t *testing.T) {
	require.Equal(t, []string{"zones", "move"}, namesOf(t, "Move,zones"))
	require.Equal(t, append(namesOf(t, "operators"), namesOf(t, "developers")...), namesOf(t, ""))
	require.NotContains(t, namesOf(t, "bulk"), "valkey")
	for _, row := range bulkRows {
		require.Contains(t, namesOf(t, "bulk"), row.part)
		if row.table != developerTable {
			require.Contains(t, namesOf(t, "operators"), row.part)
		}
	}
	_, err := parseParts("import")
	require.ErrorContains(t, err, "import-hashes")
}

func TestFailedPartLosesNothing(t *testing.T) {
	programs, out := t.TempDir(), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(programs, "valkey-server"), []byte("#!/bin/sh\necho v=1.2\n"), 0o700))
	t.Setenv("PATH", programs)
	var said strings.Builder
	b := &bench{root: t.TempDir(), diskvd: "unused", origin: origin{Commit: "new"}, say: &said}
	parts := []part{
		{"zones", valkey, func(_ context.Context, _ *bench, n *numbers) error { return replace(&n.Zones)(nil, io.EOF) }},
		oneRow("restart", func(context.Context, *bench) (*bulkResults, error) { return &bulkResults{Rounds: []pair{{1, 2}}}, nil }),
	}
	require.ErrorContains(t, b.measureParts(t.Context(), parts, exampleNumbers(), out), "repeat them with --parts zones")
	n, err := readNumbers(out)
	require.NoError(t, err)
	require.Equal(t, exampleZones(), n.Zones)
	require.Equal(t, origin{Commit: "new", Peer: "Valkey 1.2"}, n.Bulk["restart"].origin)
	require.Contains(t, said.String(), "not of commit new: measure them with --parts valkey,latency,memory\n")
	left, err := os.ReadDir(b.root)
	require.NoError(t, err)
	require.Empty(t, left)
}
