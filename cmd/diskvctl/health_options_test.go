package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestStatusNamesFaultsOfOptions(t *testing.T) {
	const (
		follower = "consensus_role:follower "
		archive  = "archive_enabled:1 archive_writable:1 "
		memory   = "member_max_memory:2000 data_room:1000 "
	)
	for _, c := range []struct {
		leader, follower string
		healthy          bool
		next             string
	}{
		{archive + "archive_lag_ms:2000", archive + "archive_lag_ms:12000", true, "nothing to do"},
		{"", archive + "archive_lag_ms:12000", false, "member 0 of group 1 at db0 has no archive"},
		{archive, "", false, "member 1 of group 1 at db1 has no archive"},
		{archive + "archive_lag_ms:40000", archive, false, "has not archived the writes of the last 40s"},
		{archive, archive + "archive_lag_ms:90000", false, "Check that both use the same directory"},
		{archive, archive + "archive_writable:0 archive_error:denied", false, "db1 cannot write the archive: denied"},
		{"", "config_lines_ignored:requirepass", true, "has not applied the lines of its config file that differ from the group: requirepass"},
		{"option_databases:16", "option_databases:4", true, "db1 has another --databases than its leader: it has --databases 4, and the leader 16"},
		{"option_databases:16", "option_databases:16 overridden_databases:4", true, "diskvctl --addr db0 option set databases 4"},
		{memory, "member_max_memory:1000", false, "db1 has too little memory for the data. Restart it with --max-memory 2000"},
		{"member_max_memory:4000 used_memory:1200", memory, false, "db1 has too little memory for the data, so the group refuses writes"},
		{memory + "data_cap:3000", memory, true, "limits the data to 1000 bytes, below maxmemory 3000"},
	} {
		s := groupWith(c.leader, follower+c.follower)
		s.assess()
		require.Contains(t, s.Next, c.next)
		require.Equal(t, c.healthy, s.Healthy, c.next)
	}
	require.Contains(t, groupWith("", follower+archive+"archive_lag_ms:12000").Groups[0].headline(nil), "archive 12s behind", "whoever leads")
	g := groupWith(archive, follower+archive).Groups[0]
	g.Serves = false
	g.examineArchive()
	require.Contains(t, g.headline(nil), "archive may lack the last writes")
	g.Archive.Lag = 3
	require.Contains(t, g.headline(nil), "archive at least 3s behind")
}

func TestOptionSet(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		do := at(t, inproc.Start(t, 1).Addrs...)
		require.Contains(t, do("option", "set", "databases", "many").stderr, "give a number from 1 to 64")
		require.Equal(t, "the group has archive-retention 30d\n", do("option", "set", "archive-retention", "30d").stdout)
		options := parse[[]groupOption](t, do("option", "list", "--json"))
		require.Equal(t, []groupOption{{"archive", "", false}, {"archive-retention", "720h0m0s", true}}, options[:2])
	})
}
