//go:build e2e

package process

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A second test process spawns a child and is killed. Both hold the write end of a pipe,
// so the reader sees the end of the file only after both have ended.
func TestChildDiesWithAKilledParent(t *testing.T) {
	const variable = "PROCESS_TEST_CHILD_LOG"
	if log := os.Getenv(variable); log != "" {
		cmd := exec.Command("sh", "-c", "echo >&3; exec sleep 300")
		cmd.ExtraFiles = []*os.File{os.NewFile(3, "pipe")}
		child, err := Spawn(cmd, log)
		require.NoError(t, err)
		_, _ = child.Wait(t.Context())
		return
	}
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer func() { _ = r.Close() }()
	log := filepath.Join(t.TempDir(), "log")
	cmd := exec.Command(os.Args[0], "-test.run", t.Name())
	cmd.Env, cmd.ExtraFiles = append(os.Environ(), variable+"="+log), []*os.File{w}
	parent, err := Spawn(cmd, log)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	require.NoError(t, r.SetReadDeadline(time.Now().Add(Patience)))
	_, err = r.Read(make([]byte, 1))
	require.NoError(t, err, "the child runs")
	parent.Kill()
	_, err = io.ReadAll(r)
	require.NoError(t, err, "the child has ended")
}

func TestChildInheritsNoFiles(t *testing.T) {
	fd, err := syscall.Open(os.Args[0], syscall.O_RDONLY, 0) // without O_CLOEXEC
	require.NoError(t, err)
	defer func() { _ = syscall.Close(fd) }()
	child, err := Spawn(exec.Command("ls", "-l", "/proc/self/fd/"), filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	_, err = child.Wait(Patiently(t))
	require.NoError(t, err)
	require.NotContains(t, child.Output(), filepath.Base(os.Args[0]))
}
