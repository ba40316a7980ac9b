package server_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestConfigTakesUnitsAndKeepsItsForms(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const lines = "maxmemory 48MiB\ntcp-keepalive 1m\n"
		path := filepath.Join(t.TempDir(), "conf")
		require.NoError(t, os.WriteFile(path, []byte(lines), 0o600))
		g := steadyGroup(t, 1, directives(t, lines), func(o *server.Options) { o.ConfigFile = path })
		c := g.admitted(0, "SELECT 0")
		require.Equal(t, "OK", c.do("CONFIG SET command-time-limit 30s max-copy-throughput 50MiB"))
		require.Contains(t, c.do("CONFIG SET timeout 500ms"), "must be a whole number of seconds")
		require.Equal(t, `["command-time-limit" "30000" "max-copy-throughput" "52428800" "maxmemory" "50331648" "tcp-keepalive" "60"]`,
			c.do("CONFIG GET command-time-limit max-copy-throughput maxmemory tcp-keepalive"))

		require.Equal(t, "OK", c.do("CONFIG REWRITE"))
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, lines+"max-copy-throughput 52428800\ncommand-time-limit 30000\n", string(content))

		require.Contains(t, c.do("DISKV.OPTION maxmemory 1gb"), "send CONFIG SET to any member")
		require.Contains(t, c.do("DISKV.OPTION archives x"), "give one of archive, archive-retention,")
	})
}

func TestRewriteWritesNoLineThatAStartRefuses(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "conf")
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		c := startGroup(t, 1, func(o *server.Options) { o.ConfigFile = path }).dial(0)
		require.Equal(t, "OK", c.args("CONFIG", "SET", "slaveof", ""))
		require.Equal(t, "OK", c.do("CONFIG REWRITE"))
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NotRegexp(t, "replicaof|slaveof", string(content))
	})
}

func TestRewriteKeepsABulkLimitAboveThatOfThisStart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "conf")
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		g := startGroup(t, 1, func(o *server.Options) { o.ConfigFile, o.MaxValueBytes = path, 8<<20 })
		require.Equal(t, []string{"OK", "OK"}, g.dial(0).pipeline("CONFIG SET proto-max-bulk-len 100mb", "CONFIG REWRITE"))
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(content), "proto-max-bulk-len 104857600")
	})
}
