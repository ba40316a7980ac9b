package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
	"diskv/internal/sys/conf"
	"diskv/server"
	"diskv/tests/support/bubble"
)

// withoutCommands is the option of a member whose config file removes commands.
func withoutCommands(t *testing.T, names string) func(*server.Options) {
	t.Helper()
	var file strings.Builder
	for name := range strings.FieldsSeq(names) {
		fmt.Fprintf(&file, "rename-command %s ''\n", name)
	}
	directives, err := conf.Parse("redis.conf", file.String())
	require.NoError(t, err)
	return func(o *server.Options) { o.Directives = directives }
}

func TestUndoAndImportUnderAHardenedConfig(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, withoutCommands(t, "CONFIG ACL CLIENT COMMAND FLUSHALL FLUSHDB KEYS DEBUG SHUTDOWN SAVE BGSAVE MONITOR EVAL"))
		s.send("RPUSH queue a b")
		s.undone(undo.Report{Restored: 1}, s.mistake("DEL queue"))
		s.expect("2", "LLEN", "queue")

		o := at(t, s.Addrs...)("import", saved(t, sampleDump(t)))
		require.Equal(t, cli.ExitOK, o.status, o.stderr)
		s.expect(fmt.Sprint(sampleKeys+1), "DBSIZE")
	})
}

func TestUndoAndImportNameARemovedWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, withoutCommands(t, "RESTORE"))
		s.send("HSET hash f v")
		for _, o := range []outcome{s.undo(s.mistake("DEL hash"), "--yes"), at(t, s.Addrs...)("import", saved(t, sampleDump(t)))} {
			require.NotEqual(t, cli.ExitOK, o.status)
			require.Contains(t, o.stdout+o.stderr, "unknown command 'RESTORE'")
			require.Contains(t, o.stdout+o.stderr, "restart the members without that line")
		}
	})
}
