//go:build e2e

package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// launcher starts a member or a proxy, after a line of the shell. It returns when that serves.
type launcher func(shell string, stderr *os.File, flags ...string) (cmd *exec.Cmd, address string)

func socketIn(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "diskvd") // socket paths have a low length limit
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return "unix:" + filepath.Join(dir, "s")
}

func launcherOf(t *testing.T, args ...string) launcher {
	t.Helper()
	program, err := process.Binary()
	require.NoError(t, err)
	return func(shell string, stderr *os.File, flags ...string) (*exec.Cmd, string) {
		address := socketIn(t)
		cmd := exec.Command("sh", slices.Concat([]string{"-c", shell + `; exec "$@"`, "sh", program}, args, []string{"--listen", address}, flags)...)
		if stderr != nil {
			cmd.Stderr = stderr
		}
		require.NoError(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		})
		await(t, address, "OK", "SET", "k", "v")
		return cmd, address
	}
}

func memberLauncher(t *testing.T) launcher {
	t.Helper()
	return launcherOf(t, "--dir", t.TempDir(), "--min-free-bytes", "1")
}

func proxyLauncher(t *testing.T) launcher {
	t.Helper()
	_, member := memberLauncher(t)(":", nil)
	return launcherOf(t, "proxy", "--members", member, "--members", socketIn(t)+",")
}

// requireLife requires that a process survives SIGHUP, which it logs, and then stops cleanly.
func requireLife(t *testing.T, cmd *exec.Cmd, address string) {
	t.Helper()
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	await(t, address, "v", "GET", "k")
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait())
}

// fullPipe returns a pipe whose reader takes nothing.
func fullPipe(t *testing.T) *os.File {
	t.Helper()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	require.NoError(t, w.SetWriteDeadline(time.Now().Add(100*time.Millisecond)))
	_, err = w.Write(make([]byte, 4<<20))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	return w
}

var frameTests = map[string]func(*testing.T, launcher){
	"closed stderr": func(t *testing.T, launch launcher) {
		t.Helper()
		r, w, err := os.Pipe()
		require.NoError(t, err)
		defer w.Close()
		require.NoError(t, r.Close())
		cmd, address := launch(":", w)
		requireLife(t, cmd, address)
	},
	"blocked stderr": func(t *testing.T, launch launcher) {
		t.Helper()
		cmd, address := launch(":", fullPipe(t))
		requireLife(t, cmd, address)
	},
	"blocked log file": func(t *testing.T, launch launcher) {
		t.Helper()
		cmd, address := launch(":", fullPipe(t), "--log-file", "/dev/stderr")
		requireLife(t, cmd, address)
	},
	"rotated log": func(t *testing.T, launch launcher) {
		t.Helper()
		log := filepath.Join(t.TempDir(), "log")
		cmd, _ := launch(":", nil, "--log-file", log, "--log", "json")
		awaitLogged(t, log, `"listen":"`)
		require.NoError(t, os.Rename(log, log+".1"))
		require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
		awaitLogged(t, log, `"msg":"reloaded"`)
	},
	"few files": func(t *testing.T, launch launcher) {
		t.Helper()
		log := filepath.Join(t.TempDir(), "log")
		_, address := launch("ulimit -n 400", nil, "--log-file", log)
		awaitLogged(t, log, "allows fewer clients")
		for {
			c, err := process.Dial(address)
			require.NoError(t, err)
			t.Cleanup(c.Close)
			_ = c.Send("PING") // a refused client may have its reply already
			reply, err := c.Receive()
			if err != nil || reply.Err() != nil {
				require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
				require.True(t, err != nil || string(reply.Str) == "ERR max number of clients reached", "%s", reply.Str)
				return
			}
		}
	},
}

func TestAMemberAndTheProxyAreTheSameKindOfProcess(t *testing.T) {
	for program, newLauncher := range map[string]func(*testing.T) launcher{"member": memberLauncher, "proxy": proxyLauncher} {
		for name, test := range frameTests {
			t.Run(program+"/"+name, func(t *testing.T) {
				t.Parallel()
				test(t, newLauncher(t))
			})
		}
	}
}

func TestTheModeOfTheProxysSocket(t *testing.T) {
	launch := proxyLauncher(t)
	for want, flags := range map[fs.FileMode][]string{0o750: nil, 0o666: {"--unixsocketperm", "666"}} {
		_, address := launch("umask 027", nil, flags...)
		info, err := os.Stat(address[len("unix:"):])
		require.NoError(t, err)
		require.Equal(t, want, info.Mode().Perm())
	}
}
