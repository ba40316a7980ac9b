package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestOwnToolsLeaveNoObstacle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		own, other := inproc.Start(t, 1, withSecret).Addrs[0], inproc.Start(t, 1, withSecret).Addrs[0]
		masters, do := inproc.StartShardmasters(t, 1, withSecret).Addrs[0], loggedIn(t, own)
		dialPlain(t, other, clusterPassword).expect("OK", "DISKV.DB", "3", "SET", "only-there", "v")
		require.Contains(t, do("compare", own, other).stdout, "only-there")
		require.Contains(t, do("compare", other, own).stdout, "only-there")
		got := do("cluster", "create", "--dry-run", masters)
		require.Equal(t, cli.ExitOK, got.status, got.stdout)

		dialPlain(t, own, clusterPassword).expect("0", "DISKV.DB", "3", "EXISTS", "k")
		require.Regexp(t, `SELECT +1 `, do("cluster", "create", "--dry-run", masters).stdout, "an application's read counts")
	})
}
