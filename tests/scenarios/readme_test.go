//go:build e2e

package scenarios

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// The console blocks of the README and the tutorial run in order, in one shell, and print what those show. Only the ports differ.
func TestCommandsOfTheReadme(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("redis-cli"); err != nil {
		t.Skip("needs redis-cli")
	}
	free, err := process.FreePorts(5)
	require.NoError(t, err)
	var ports []string
	for i, printed := range []string{"7379", "7380", "7381", "7382", "7390"} {
		ports = append(ports, printed, strings.TrimPrefix(free[i], "127.0.0.1:"))
	}
	read := func(page string) string {
		text, err := os.ReadFile("../../" + page)
		require.NoError(t, err)
		return strings.NewReplacer(ports...).Replace(string(text))
	}
	steps := consoleSteps(strings.ReplaceAll(read("README.md")+read("docs/tutorial.md"), "$ redis-cli ", "$ redis-cli --no-raw ")) // as at a terminal
	require.Greater(t, len(steps), 15)
	start := slices.IndexFunc(steps, func(s consoleStep) bool { return strings.HasPrefix(s.command, "diskvd ") })
	steps = slices.Concat(steps[start:start+1], steps[:start], steps[start+1:]) // the README's first example needs a server
	sh := startShell(t, "DISKV_LISTEN="+free[0])
	last := len(steps) - 1
	for _, s := range steps[:last] {
		sh.follow(s)
	}
	// The example of a session uses the single node, which the last step stops.
	session := regexp.MustCompile(`(?m)^    ID=.*\n(    .*\n)+`).FindString(read("docs/extensions.md"))
	out, err := sh.run(session)
	require.NoError(t, err)
	require.Equal(t, "5\n5\n", out)
	sh.follow(steps[last])
}

// consoleStep is a command of a console block, and the output below it.
type consoleStep struct{ command, output string }

func consoleSteps(page string) (steps []consoleStep) {
	for _, block := range regexp.MustCompile("(?s)```console(\n.*?)\n```").FindAllStringSubmatch(page, -1) {
		for _, text := range strings.Split(block[1], "\n$ ")[1:] {
			command, output, _ := strings.Cut(text, "\n")
			steps = append(steps, consoleStep{command, output})
		}
	}
	return steps
}

// varying matches what differs between two runs: ids, slots, ballots, the counts of sessions, and numbers of several digits.
var varying = regexp.MustCompile(`[0-9a-f]{8,}|\d+\.\d+|slot[ =]\d+|#\d+|^\d+ |\d\d+`)

// outline returns a text without its varying parts and its alignment.
func outline(text string) string {
	return varying.ReplaceAllString(strings.Join(strings.Fields(text), " "), "#")
}

// shell is a bash that keeps its variables and jobs from one command to the next.
type shell struct {
	t     *testing.T
	dir   string
	input io.Writer
	count int // of the commands so far
}

func startShell(t *testing.T, variables ...string) *shell {
	t.Helper()
	bin, err := programs()
	require.NoError(t, err)
	cmd := exec.Command("bash", "-o", "pipefail")
	cmd.Dir = t.TempDir()
	cmd.Env = append(variables, "PATH="+string(bin)+":"+os.Getenv("PATH"), "DISKV_TIMEOUT=1m", "DISKV_ELECTION_TIMEOUT=1s", "DISKV_MIN_FREE_BYTES=1")
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	child, err := process.Spawn(cmd, filepath.Join(cmd.Dir, "shell.log"))
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = syscall.Kill(-child.PID(), syscall.SIGKILL) // the servers are in its process group
		child.Kill()
		if t.Failed() {
			printLogs(t, cmd.Dir)
		}
	})
	return &shell{t: t, dir: cmd.Dir, input: input}
}

// printLogs adds the logs of the servers in dir to the output of a test.
func printLogs(t *testing.T, dir string) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, "*.log"))
	for _, name := range names {
		text, _ := os.ReadFile(name)
		t.Logf("%s:\n%s", filepath.Base(name), text)
	}
}

// run runs a command, and returns its output. It fails for an exit status other than 0.
func (sh *shell) run(command string) (string, error) {
	sh.t.Helper()
	sh.count++
	name := filepath.Join(sh.dir, fmt.Sprint("step-", sh.count))
	_, err := fmt.Fprintf(sh.input, "{ %s\n} < /dev/null &> '%s'; echo $? > '%[2]s.status'\n", command, name)
	require.NoError(sh.t, err)
	var status []byte
	require.NoError(sh.t, process.Await(sh.t.Context(), "the end of "+command, func() error {
		status, _ = os.ReadFile(name + ".status")
		if len(status) == 0 {
			return errors.New("it still runs")
		}
		return nil
	}))
	out, err := os.ReadFile(name)
	require.NoError(sh.t, err)
	if string(status) != "0\n" {
		return "", fmt.Errorf("%s\nprints %q, and exits with %s", command, out, status)
	}
	return string(out), nil
}

// follow runs a step. It repeats one with output until that is right, because a server may still be starting or catching up.
func (sh *shell) follow(s consoleStep) {
	sh.t.Helper()
	if s.output == "" {
		_, err := sh.run(s.command)
		require.NoError(sh.t, err)
		return
	}
	require.NoError(sh.t, process.Await(sh.t.Context(), s.command, func() error {
		out, err := sh.run(s.command)
		sh.t.Logf("$ %s\n%s", s.command, out)
		if err == nil && !strings.Contains(outline(out), outline(s.output)) {
			return fmt.Errorf("it prints %q in place of %q", out, s.output)
		}
		return err
	}))
}
