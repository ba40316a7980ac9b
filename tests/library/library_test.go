//go:build e2e

package library

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// otherModule is the directory of a module that uses diskv.
type otherModule string

// newModule joins an empty module and diskv in a workspace. Unlike a replace directive, that keeps the compiled packages in the build cache valid.
func newModule(t *testing.T) otherModule {
	t.Helper()
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	m := otherModule(t.TempDir())
	m.run(t, "mod", "init", "example.com/embedder")
	m.run(t, "work", "init", ".", root)
	return m
}

// run runs the go command, and returns its output.
func (m otherModule) run(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = string(m)
	cmd.Env = append(cmd.Environ(), "GOWORK=")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "go %s:\n%s", args, out)
	return string(out)
}

func (m otherModule) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(string(m), name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func TestExamplesRunInAnotherModule(t *testing.T) {
	t.Parallel()
	m := newModule(t)
	packages := []string{"paxos", "server", "snapshot", "wal"}
	for _, pkg := range packages {
		examples, err := filepath.Glob("../../" + pkg + "/example*_test.go")
		require.NoError(t, err)
		for _, path := range examples {
			m.write(t, filepath.Join(pkg, filepath.Base(path)), read(t, path))
		}
	}
	out := m.run(t, "test", "-v", "-vet=off", "./...")
	require.Equal(t, len(packages), strings.Count(out, "--- PASS: Example "), out)
	require.Contains(t, out, "--- PASS: Example_durableMap ")
}

func TestDurableMapSurvivesKill(t *testing.T) {
	t.Parallel()
	m := newModule(t)
	m.write(t, "map.go", strings.Replace(read(t, "../../wal/example_map_test.go"), "package wal_test", "package main", 1))
	m.write(t, "counter.go", read(t, "testdata/counter.go"))
	m.run(t, "build", "-o", "counter", ".")

	dir, acknowledged := t.TempDir(), 0
	for round := range 30 {
		// The program takes a snapshot after every seventh write, so the kills hit writes and each step of a snapshot.
		values, last := countAndKill(t, filepath.Join(string(m), "counter"), dir, 1+round%9, time.Duration(round)*100*time.Microsecond)
		newest := slices.Max(values)
		require.Contains(t, []int{acknowledged, acknowledged + 1}, newest, "round %d: only the write under way is in doubt", round)
		want := make([]int, len(values))
		for n := 1; n <= newest; n++ {
			want[n%len(want)] = n
		}
		require.Equal(t, want, values, "round %d", round)
		acknowledged = last
	}
	snapshots, err := filepath.Glob(filepath.Join(dir, "*.snap"))
	require.NoError(t, err)
	require.NotEmpty(t, snapshots)
}

// countAndKill runs testdata/counter.go, and sends it SIGKILL a delay after some writes. It returns the values at its
// start, and the last acknowledged write.
func countAndKill(t *testing.T, program, dir string, writes int, delay time.Duration) (values []int, last int) {
	t.Helper()
	const keys = 10
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, dir)
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var numbers []int
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		n, err := strconv.Atoi(lines.Text())
		require.NoError(t, err)
		numbers = append(numbers, n)
		if len(numbers) == keys+writes {
			time.Sleep(delay)
			require.NoError(t, cmd.Process.Kill())
		}
	}
	require.Equal(t, "signal: killed", fmt.Sprint(cmd.Wait()), stderr.String())
	return numbers[:keys], numbers[len(numbers)-1]
}
