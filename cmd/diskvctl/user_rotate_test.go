package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestRotationKeepsTheOldPasswordUntilItsEnd(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, withSecret)
		do, file := loggedIn(t, g.Addrs...), filepath.Join(t.TempDir(), "password")
		current := func() string {
			password, err := cli.PasswordIn(file)
			require.NoError(t, err)
			return password
		}
		old := addUser(t, g, "app", file)
		open := dialPlain(t, g.Addrs[0], "app", old)
		require.Contains(t, succeeds(t, do("user", "rotate", "app", file)), "--finish")
		second := current()
		require.NotEqual(t, old, second)
		dialPlain(t, g.Addrs[0], "app", old)
		dialPlain(t, g.Addrs[0], "app", second)

		succeeds(t, do("user", "rotate", "app", file, "--finish"))
		require.True(t, parse[rotated](t, do("user", "rotate", "app", file, "--grace", "10ms", "--json")).Finished)
		for _, revoked := range []string{old, second} {
			require.Contains(t, dialPlain(t, g.Addrs[0], "app", current()).do("AUTH", "app", revoked), "WRONGPASS")
		}
		open.expect("OK", "SET", "k", "v")

		fails(t, cli.ExitFailure, "has no user", do("user", "rotate", "nobody", file+"2"))
		dialPlain(t, g.Addrs[0], clusterPassword).expect("OK", "ACL", "SETUSER", "open", "on", "nopass")
		fails(t, cli.ExitFailure, "has no password", do("user", "rotate", "open", file+"2"))
		require.NoFileExists(t, file+"2")
	})
}

func TestStatusReportsAPasswordFileWithoutEffect(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "password")
		require.NoError(t, os.WriteFile(file, []byte(clusterPassword+"\n"), 0o600))
		g := inproc.Start(t, 1, withSecret, func(o *server.Options) { o.PasswordFile = file })
		do := loggedIn(t, g.Addrs...)
		require.NotContains(t, retried(t, "next: ", do, "status").stdout, "password file")

		require.NoError(t, os.WriteFile(file, []byte("edited\n"), 0o600))
		retried(t, "has a password file without effect.* diskvctl user rotate default FILE", do, "status")
		g.Stop(0)
		g.Options[0].Password = "edited"
		g.Run(0)
		retried(t, "has a password file without effect", do, "status")

		succeeds(t, do("user", "rotate", "default", file, "--grace", "0s"))
		require.NotContains(t, retried(t, "next: ", at(t, g.Addrs...), "status", "--password-file", file).stdout, "password file")
	})
}
