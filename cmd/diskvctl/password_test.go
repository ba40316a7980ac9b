package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/server/transport"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestOneFileFitsGroupsOfBothReadings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		password, secret := filepath.Join(t.TempDir(), "password"), filepath.Join(t.TempDir(), "secret")
		require.NoError(t, os.WriteFile(password, []byte("\ufeffsesame\r\n"), 0o600))
		require.NoError(t, os.WriteFile(secret, []byte("\ufeffsesame-of-the-members\r\n"), 0o600))
		for _, mark := range []string{"", "\ufeff"} {
			g := inproc.Start(t, 1, func(o *server.Options) {
				o.Password, o.ClusterSecret = mark+"sesame", transport.Secret(mark+"sesame-of-the-members")
			})
			do := at(t, g.Addrs...)
			requireLogin(t, do, "--password-file", password)
			retried(t, "has the new password", do, "reset-password", g.Addrs[0], "--password-file", password, "--cluster-secret-file", secret)
			requireLogin(t, do, "--password-file", password)
		}
	})
}

func TestEveryCommonFlagIsAKnownVariable(t *testing.T) {
	names := []string{"password"}
	new(app).root().PersistentFlags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	require.ElementsMatch(t, cli.ToolSettings, names)
}
