package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/certs"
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

func TestOwnCertificatesConnect(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "tls")
	require.Contains(t, ctl(t, "cert", dir, "db1", "10.0.0.1").stdout, "--tls-cert-file")
	require.Contains(t, ctl(t, "cert", dir).stderr, "exists")
	g := inproc.Start(t, 1, func(o *server.Options) { o.TLS, o.TLSAuthClients = certs.In(dir, "member"), true })
	run, c := at(t, g.Addrs...), certs.In(dir, "client")
	require.Contains(t, run("get", "k").stderr, "only TLS")
	require.Equal(t, exitNotFound, run("--tls-ca-file", c.CA, "--tls-cert-file", c.Cert, "--tls-key-file", c.Key, "get", "k").status)
}
