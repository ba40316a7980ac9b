package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestValueFilesOfARestoredMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old, backup := inproc.Start(t, 1, inproc.Spilling), t.TempDir()
		old.FillCold()
		old.Do(0, "EVAL", "for i = 1, 30 do redis.call('SETRANGE', 'large' .. i, 999999, 'x') end", "0") // more than a tool keeps in memory
		made := ctl(t, "--addr", old.Addrs[0], "backup", "--to", backup)
		require.Zero(t, made.status, made)
		old.Stop(0)

		g := inproc.New(t, 1)
		restored := restoreInto(t, g, 0, backup)
		require.Zero(t, restored.status, restored)
		require.NotEmpty(t, g.ValueFiles(0))
		snapshots, _ := filepath.Glob(filepath.Join(g.Options[0].Dir, "snapshot", "*.snap"))
		content, err := os.ReadFile(snapshots[0])
		require.NoError(t, err)
		require.NotContains(t, string(content), ">vvvvvvvv")
		g.Run(0)
		g.AwaitReady()
		g.RequireCold(0)
		require.Equal(t, "x", g.Do(0, "GETRANGE", "large30", "-1", "-1"))
	})
}
