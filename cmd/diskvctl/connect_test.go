package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/inproc"
)

func TestLogin(t *testing.T) {
	g := inproc.Start(t, 1, func(o *server.Options) { o.Password = "sesame" })
	run, file := at(t, g.Addrs...), filepath.Join(t.TempDir(), "password")
	require.Contains(t, run("get", "k").stderr, "--password-file")
	require.NoError(t, os.WriteFile(file, []byte("\n"), 0o600))
	require.Contains(t, run("--password-file", file, "get", "k").stderr, "is empty")
	require.NoError(t, os.WriteFile(file, []byte("sesame\n"), 0o600))
	require.Equal(t, exitNotFound, run("--password-file", file, "get", "k").status)
	require.Contains(t, run("--password-file", file, "--user", "ada", "get", "k").stderr, "WRONGPASS")
	env := func(name string) (string, bool) { return "sesame", name == "DISKV_PASSWORD" }
	require.Equal(t, exitNotFound, ctlWith(t, env, "", "--addr", g.Addrs[0], "get", "k").status)
}
