package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/certs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// requireLogin reads a missing key. On a busy machine, a login may exceed the dial timeout.
func requireLogin(t *testing.T, do func(...string) outcome, flags ...string) {
	t.Helper()
	require.Eventually(t, func() bool { return do(append(flags, "get", "k")...).status == exitNotFound }, patience, 10*time.Millisecond)
}

func TestLogin(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, func(o *server.Options) { o.Password = "sesame" })
		run, file := at(t, g.Addrs...), filepath.Join(t.TempDir(), "password")
		require.Contains(t, run("get", "k").stderr, "--password-file")
		require.NoError(t, os.WriteFile(file, []byte("\n"), 0o600))
		require.Contains(t, run("--password-file", file, "get", "k").stderr, "is empty")
		require.NoError(t, os.WriteFile(file, []byte("sesame\n"), 0o600))
		requireLogin(t, run, "--password-file", file)
		retried(t, "WRONGPASS", run, "--password-file", file, "--user", "ada", "get", "k")
		env := func(name string) (string, bool) { return "sesame", name == "DISKV_PASSWORD" }
		requireLogin(t, func(args ...string) outcome { return ctlWith(t, env, "", args...) }, "--addr", g.Addrs[0])
	})
}

func TestOwnCertificatesConnect(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "tls")
		require.Contains(t, ctl(t, "cert", dir, "db1", "10.0.0.1").stdout, "--tls-cert-file")
		require.Contains(t, ctl(t, "cert", dir).stderr, "exists")
		g := inproc.Start(t, 1, func(o *server.Options) { o.TLS, o.TLSAuthClients = certs.In(dir, "member"), true })
		run, c := at(t, g.Addrs...), certs.In(dir, "client")
		require.Contains(t, run("get", "k").stderr, "only TLS")
		requireLogin(t, run, "--tls-ca-file", c.CA, "--tls-cert-file", c.Cert, "--tls-key-file", c.Key)
	})
}

func TestSecretResetsALostPassword(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const secret = "sesame-of-the-members"
		dir := filepath.Join(t.TempDir(), "tls")
		require.NoError(t, certs.Generate(dir))
		files := certs.In(dir, "member")
		g := inproc.StartSteady(t, 3, func(o *server.Options) {
			o.Password, o.ClusterSecret, o.TLS, o.Replica.RequestTimeout = "lost", secret, files, time.Minute
		})
		vars := map[string]string{"DISKV_PASSWORD": "new", "DISKV_TLS_CA_FILE": files.CA, "DISKV_ADDR": g.Addrs[g.Leader()], "DISKV_TIMEOUT": "1m"}
		env := func(name string) (string, bool) { return vars[name], vars[name] != "" }
		do := func(args ...string) outcome { return ctlWith(t, env, "", args...) }
		follower := g.Addrs[(g.Leader()+1)%3]
		require.Contains(t, do("reset-password", follower).stderr, "--cluster-secret-file")
		vars["DISKV_CLUSTER_SECRET"] = "a-guess-of-the-secret"
		retried(t, "authentication", do, "reset-password", follower)
		vars["DISKV_CLUSTER_SECRET"] = secret
		for _, addr := range []string{follower, vars["DISKV_ADDR"]} {
			vars["DISKV_PASSWORD"] += "er"
			retried(t, "has the new password", do, "reset-password", addr)
			requireLogin(t, do)
		}
		vars["DISKV_PASSWORD"] = "lost"
		retried(t, "WRONGPASS", do, "get", "k")
	})
}

func TestResetGrantsNoUnintendedRights(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		vars := map[string]string{"DISKV_PASSWORD": "of-ada", "DISKV_CLUSTER_SECRET": "old-secret\nnew-secret"}
		env := func(name string) (string, bool) { return vars[name], vars[name] != "" }
		require.Contains(t, ctlWith(t, env, "", "reset-password", "unix:/nowhere", "--user=ada").stderr, "only the default user")
		vars["DISKV_PASSWORD"] = "new-secret"
		require.Contains(t, ctlWith(t, env, "", "reset-password", "unix:/nowhere").stderr, "with the new password")
	})
}

func TestStatusNamesLostDisksThatRefuseLogins(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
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
			return strings.Contains(ctlWith(t, env, "", "--addr", g.Addrs[0], "status").stdout, "members 1 and 2 of group 1 lost their disks, and the others are not a majority")
		}, time.Minute, 20*time.Millisecond)
	})
}
