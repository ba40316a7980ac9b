//go:build e2e

package volume

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/crashreplay/internal/drive"
)

// available returns a file system. If the machine cannot mount it, the test fails in CI and is skipped elsewhere.
func available(t *testing.T, name string) System {
	t.Helper()
	s, err := Find(name)
	require.NoError(t, err)
	err = s.Available()
	if err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	require.NoError(t, err)
	return s
}

// traces returns the mounts and loop devices below a directory, and the directory if it exists.
func traces(dir string) (found []string) {
	tables, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, table := range append(tables, "/proc/self/mounts") {
		text, _ := os.ReadFile(table) // somebody else's loop device may just have gone
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, dir) {
				found = append(found, line)
			}
		}
	}
	if _, err := os.Stat(dir); err == nil {
		found = append(found, dir)
	}
	return found
}

func shell(v *Volume, script string) error { return run("sh", "-ec", `cd "$0"; `+script, v.Path()) }

// Direct writes pass the page cache, so only the cache of the drive can lose them.
func TestOnlyAFlushMakesAWriteDurable(t *testing.T) {
	v, err := New(available(t, "ext4"))
	require.NoError(t, err)
	defer func() {
		require.NoError(t, v.Close())
		require.Empty(t, traces(v.dir))
	}()
	require.Len(t, traces(v.dir), 4, "two mounts, a loop device and the directory")
	for _, c := range []struct {
		word, conv string
		loss       drive.Loss
		want       string
	}{
		{"first", ",fsync", drive.All, "first"},
		{"second", "", drive.All, "first"},
		{"third", "", drive.Nothing, "third"},
		{"fourth", ",fdatasync", drive.All, "fourth"},
	} {
		require.NoError(t, shell(v, fmt.Sprintf("echo %s | dd of=file bs=4096 oflag=direct conv=sync,notrunc%s", c.word, c.conv)))
		v.Drive.Cut(c.loss, 1)
		require.NoError(t, v.Reboot())
		require.NoError(t, shell(v, "grep -qa "+c.want+" file"), "after %s", c.word)
	}

	require.NoError(t, v.Reboot())
	require.Equal(t, 1, v.Drive.Spoil([]byte("fourth")))
	require.ErrorContains(t, shell(v, "LC_ALL=C cat file"), "Input/output error")
	require.Positive(t, v.Drive.Repair())
}

func TestAKilledOwnerLeavesNothing(t *testing.T) {
	const role = "OWN_A_VOLUME"
	system := available(t, "ext4")
	if os.Getenv(role) != "" {
		v, err := New(system)
		require.NoError(t, err)
		require.NoError(t, shell(v, "echo unflushed > file"))
		v.Drive.Hang()
		fmt.Println(v.dir)
		_, _ = io.Copy(io.Discard, os.Stdin)
		return
	}
	owner := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	owner.Env = append(os.Environ(), role+"=yes")
	_, err := owner.StdinPipe()
	require.NoError(t, err)
	out, err := owner.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, owner.Start())
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	dir := strings.TrimSpace(line)
	require.Len(t, traces(dir), 4, line)

	require.NoError(t, owner.Process.Kill())
	require.Error(t, owner.Wait())
	require.Eventually(t, func() bool { return len(traces(dir)) == 0 }, patience, 20*time.Millisecond)
}
