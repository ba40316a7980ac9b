package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

// addUser runs user add, and returns the password.
func addUser(t *testing.T, g *inproc.Group, name, file string, flags ...string) string {
	t.Helper()
	retried(t, "its password is in", loggedIn(t, g.Addrs...), append([]string{"user", "add", name, file}, flags...)...)
	password, err := os.ReadFile(file)
	require.NoError(t, err)
	return strings.TrimSpace(string(password))
}

func TestUserAddGrantsWhatItsPurposeNeeds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, withSecret)
		file := filepath.Join(t.TempDir(), "password")
		for _, test := range []struct{ flags, allowed, denied string }{ // each replaces the permissions before it
			{"", "SET k v,PUBLISH c m,INFO,PSUBSCRIBE *", "FLUSHALL,KEYS *,SORT k,CONFIG SET maxmemory 1,ACL SETUSER x"},
			{"--prefix a: --prefix [b]", "SET a:k v,SET [b]k v,PUBLISH a:c m", "GET k,GET bk,PUBLISH c m,FLUSHALL"},
			{"--monitor", "INFO", "GET a:k,PUBLISH a:c m"},
		} {
			c := dialPlain(t, g.Addrs[0], "u", addUser(t, g, "u", file, strings.Fields(test.flags)...))
			for line := range strings.SplitSeq(test.denied, ",") {
				_, err := c.Do(strings.Fields(line)...)
				require.ErrorContains(t, err, "NOPERM", line)
			}
			for line := range strings.SplitSeq(test.allowed, ",") {
				_, err := c.Do(strings.Fields(line)...)
				require.NoError(t, err, line)
			}
		}
	})
}

func TestUserWithAPrefixCanUseSentinel(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.Start(t, 1, withSecret, func(o *server.Options) { o.SentinelListen = o.Listen + "s" })
		password := addUser(t, g, "app", filepath.Join(t.TempDir(), "password"), "--prefix", "app:")
		for _, addr := range []string{g.Addrs[0], g.Options[0].SentinelListen} {
			require.Contains(t, dialPlain(t, addr).do("SENTINEL", "MASTERS"), "NOAUTH")
			c := dialPlain(t, addr, "app", password)
			_, err := c.Do("SENTINEL", "FAILOVER", "mymaster")
			require.ErrorContains(t, err, "NOPERM")
			for _, line := range []string{"ROLE", "INFO", "SENTINEL MASTERS", "SENTINEL MASTER mymaster", "SENTINEL REPLICAS mymaster",
				"SENTINEL SLAVES mymaster", "SENTINEL SENTINELS mymaster", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster",
				"SUBSCRIBE +switch-master", "SUBSCRIBE +sentinel", "PSUBSCRIBE switch-master [-+]sdown +slave +sentinel [-+]odown +slave-reconf-done"} {
				_, err := c.Do(strings.Fields(line)...)
				require.NoError(t, err, line)
			}
		}
	})
}

func TestUserAddLocksNobodyOut(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, dir := inproc.Start(t, 1, withSecret), t.TempDir()
		for name, content := range map[string]string{"own": "sesame\r\n", "other": "barley\n", "empty": ""} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		}
		require.Equal(t, "sesame", addUser(t, g, "app", dir+"/own"))
		for line, want := range map[string]string{
			"app DIR/new":                    "user app exists",
			"app DIR/other":                  "user app exists",
			"default DIR/new":                "is for operators",
			"b DIR/empty":                    "empty",
			"b DIR/":                         "is a directory",
			"b DIR/new --prefix=":            "give the beginning",
			"b DIR/new --prefix b:*":         "give the beginning",
			"b DIR/new --prefix b --monitor": "allows no keys",
		} {
			got := loggedIn(t, g.Addrs...)(strings.Fields("user add " + strings.ReplaceAll(line, "DIR", dir))...)
			require.NotEqual(t, cli.ExitOK, got.status, line)
			require.Contains(t, got.stderr, want, line)
		}
		require.NoFileExists(t, dir+"/new")
		_, err := dialPlain(t, g.Addrs[0], "app", "sesame").Do("SET", "k", "v")
		require.NoError(t, err)
	})
}
