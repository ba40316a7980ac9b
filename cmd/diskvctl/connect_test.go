package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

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

func TestSecretResetsALostPassword(t *testing.T) {
	const secret = "sesame-of-the-members"
	dir := filepath.Join(t.TempDir(), "tls")
	require.NoError(t, certs.Generate(dir))
	files := certs.In(dir, "member")
	g := inproc.StartSteady(t, 3, func(o *server.Options) {
		o.Password, o.ClusterSecret, o.TLS, o.Replica.RequestTimeout = "lost", secret, files, time.Minute
	})
	vars := map[string]string{"DISKV_PASSWORD": "new", "DISKV_TLS_CA_FILE": files.CA, "DISKV_ADDR": g.Addrs[g.Leader()], "DISKV_TIMEOUT": "1m"}
	env := func(name string) (string, bool) { return vars[name], vars[name] != "" }
	follower := g.Addrs[(g.Leader()+1)%3]
	require.Contains(t, ctlWith(t, env, "", "reset-password", follower).stderr, "--cluster-secret-file")
	vars["DISKV_CLUSTER_SECRET"] = "a-guess-of-the-secret"
	require.Contains(t, ctlWith(t, env, "", "reset-password", follower).stderr, "authentication")
	vars["DISKV_CLUSTER_SECRET"] = secret
	for _, addr := range []string{follower, vars["DISKV_ADDR"]} {
		vars["DISKV_PASSWORD"] += "er"
		require.Empty(t, ctlWith(t, env, "", "reset-password", addr).stderr)
		require.Equal(t, exitNotFound, ctlWith(t, env, "", "get", "k").status)
	}
	vars["DISKV_PASSWORD"] = "lost"
	require.Contains(t, ctlWith(t, env, "", "get", "k").stderr, "WRONGPASS")
}

func TestStatusNamesLostDisksThatRefuseLogins(t *testing.T) {
	g := inproc.Start(t, 3, func(o *server.Options) { o.Password, o.ClusterSecret = "sesame", "sesame-of-the-members" })
	for i := range 3 {
		g.Stop(i)
	}
	g.Run(0)
	for i := 1; i < 3; i++ {
		require.NoError(t, os.RemoveAll(g.Options[i].Dir))
		g.Options[i].Bootstrap = false
		g.Run(i)
	}
	env := func(name string) (string, bool) { return "sesame", name == "DISKV_PASSWORD" }
	require.Eventually(t, func() bool {
		return strings.Contains(ctlWith(t, env, "", "--addr", g.Addrs[0], "status").stdout, "members 1, 2 lost their disks, and the others are not a majority")
	}, time.Minute, 20*time.Millisecond)
}
