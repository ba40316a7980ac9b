package compat

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/process"
)

// The tour runs as one script, on a loopback address of its own. Any failed command ends it.
func TestTourOfTheReadme(t *testing.T) {
	tour := commandBlocks(section(t, "README.md", "A group of three"))
	// The example of a session uses the members of the tour, which the last block stops.
	tour = slices.Insert(tour, len(tour)-1, commandBlocks(section(t, "docs/extensions.md", "Exactly once"))...)
	dir, host := t.TempDir(), fmt.Sprintf("127.73.%d.%d", rand.IntN(256), 1+rand.IntN(254))
	script := fmt.Sprintf("make() { command make -s -C \"$root\" \"$@\" BIN=\"$PWD/bin\"; }\nredis-cli() { command redis-cli -e -h %s \"$@\"; }\n", host)
	script += strings.ReplaceAll(strings.Join(tour, ""), "127.0.0.1", host)
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	cmd := exec.Command("bash", "-ec", script+"wait\n")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "root="+root)
	shell, err := process.Spawn(cmd, filepath.Join(dir, "output"))
	require.NoError(t, err)
	defer func() { _ = syscall.Kill(-shell.PID(), syscall.SIGKILL) }() // the members are in its process group
	status, err := shell.Wait(t.Context())
	require.NoError(t, err)
	require.Zero(t, status, shell.Output())
	require.Equal(t, 2, strings.Count(shell.Output(), "\nhello"), "two reads:\n%s", shell.Output())
	require.True(t, strings.HasSuffix(shell.Output(), "\n10\n10\n"), shell.Output())
}
