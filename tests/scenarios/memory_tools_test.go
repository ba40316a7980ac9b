//go:build e2e

package scenarios

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// runBeside runs a tool in the cgroup of a member.
func runBeside(t *testing.T, m *process.Member, program string, args ...string) (string, error) {
	t.Helper()
	p, err := programs()
	require.NoError(t, err)
	line := slices.Concat(m.Wrap, []string{filepath.Join(string(p), program)}, args)
	out, err := exec.CommandContext(t.Context(), line[0], line[1:]...).CombinedOutput()
	require.NoError(t, m.Err())
	return string(out), err
}

// A tool fits beside large values, because it spills them. It refuses many small keys, and the member survives both.
func testToolsBesideAFullMember(t *testing.T) {
	m := startLimited(t, process.Options{Size: 1}).Groups[0].Members[0]
	backUp := func() (location string) {
		location = t.TempDir()
		out, err := runBeside(t, m, "diskvctl", "--addr", m.Addr, "--timeout", "1m", "backup", "--to", location)
		require.NoError(t, err, out)
		return location
	}
	fill := func(keys, valueBytes int) {
		do(t, m, "FLUSHALL")
		c, value := dial(t, m), strings.Repeat("v", valueBytes)
		for round := range keys / 500 {
			command := []string{"MSET"}
			for i := range 500 {
				command = append(command, fmt.Sprint(round, ":", i), value)
			}
			_, err := c.Do(command...)
			require.NoError(t, err)
		}
	}
	data := *memoryMiB << 20 / 2
	fill(data/10_000, 10_000)
	out, err := runBeside(t, m, "diskvctl", "backup", "verify", backUp())
	require.NoError(t, err, out)

	fill(data/180, 120)
	location := backUp()
	out, err = runBeside(t, m, "diskvctl", "restore", "--check", "--from", location, "--dir", t.TempDir(), "--index", "0")
	require.NoError(t, err, out)
	if *cgroup != "" {
		out, err = runBeside(t, m, "diskvlog", "verify", location)
		require.Error(t, err, out)
		require.Regexp(t, `not enough memory: this command needs .* MiB.* without a member, or add --ignore-memory`, out)
	}
	do(t, m, "PING")
}
