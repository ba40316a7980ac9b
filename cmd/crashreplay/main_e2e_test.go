//go:build e2e

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

func TestRunCheckAndReplay(t *testing.T) {
	binary, err := process.Binary()
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	args := []string{"--binary", binary, "--members", "3", "--seed", "5", "--clients", "4"}

	status, out, stderr := called(t, append([]string{"run", "--scenario", "kills", "--duration", "2s", "--keep"}, args...)...)
	require.Zero(t, status, stderr)
	require.Contains(t, out, "PASSED: nothing lost")
	require.Contains(t, stderr, "killed")
	require.FileExists(t, "crashreplay-kills-5/report.html")

	status, out, stderr = called(t, "check", "crashreplay-kills-5")
	require.Zero(t, status, stderr)
	require.Contains(t, out, ": 0 violations")

	status, out, stderr = called(t, "replay", "crashreplay-kills-5", "--binary", binary)
	require.Zero(t, status, stderr)
	require.Contains(t, out, "seed 5")
	require.FileExists(t, "crashreplay-kills-5-replay/report.html")
	require.NoFileExists(t, "crashreplay-kills-5-replay/history.jsonl", "it passed")

	status, _, _ = called(t, append([]string{"run", "--scenario", "calm", "--duration", "100ms", "--quiet"}, args...)...)
	require.Zero(t, status)
	status, _, stderr = called(t, append([]string{"run", "--scenario", "calm", "--duration", "100ms", "--quiet"}, args...)...)
	require.Zero(t, status)
	require.Empty(t, stderr)
	require.DirExists(t, "crashreplay-calm-5.2", "beside the one before")
}
