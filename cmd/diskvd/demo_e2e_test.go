//go:build e2e

package main

import (
	"bufio"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// interruptDemo runs the demo until it prints a text, and requires that Ctrl-C then leaves no file.
func interruptDemo(t *testing.T, at string, flags ...string) (output string, status int) {
	t.Helper()
	program, err := process.Binary()
	require.NoError(t, err)
	temporary := t.TempDir()
	cmd := exec.CommandContext(t.Context(), program, append([]string{"demo"}, flags...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+temporary, "DISKV_PASSWORD=of-another-server")
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		output += lines.Text() + "\n"
		if strings.Contains(lines.Text(), at) {
			require.NoError(t, cmd.Process.Signal(os.Interrupt))
		}
	}
	_ = cmd.Wait()
	left, err := os.ReadDir(temporary)
	require.NoError(t, err)
	require.Empty(t, left)
	return output, cmd.ProcessState.ExitCode()
}

func TestDemoFindsEveryWrite(t *testing.T) {
	output, status := interruptDemo(t, "status page", "--keep-running")
	require.Zero(t, status, output)
	require.Regexp(t, `(?s)is the new leader.*votes again in epoch [1-9].*member 2 returns all [1-9].*No acknowledged write was lost. The client saw 0 errors, and 0 writes ran twice`, output)
	port := regexp.MustCompile(`redis-cli -p (\d+)`).FindStringSubmatch(output)[1]
	_, err := process.Dial("127.0.0.1:" + port)
	require.Error(t, err, "the members have ended")
}

func TestInterruptedDemoClaimsNothing(t *testing.T) {
	output, status := interruptDemo(t, "Killing the leader")
	require.NotZero(t, status)
	require.Contains(t, output, "interrupted")
	require.NotContains(t, output, "No acknowledged write was lost")
}
