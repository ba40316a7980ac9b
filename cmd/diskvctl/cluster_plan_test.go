package main

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir/archive"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestClusterCreateReportsFirst(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, masters := inproc.Start(t, 1, withSecret), inproc.StartShardmasters(t, 1, withSecret)
		c, do := dialPlain(t, g.Addrs[0], clusterPassword), loggedIn(t, g.Addrs[0])
		create := func(flags ...string) outcome {
			return do(append([]string{"cluster", "create", masters.Addrs[0]}, flags...)...)
		}
		unchanged := func() {
			t.Helper()
			s, err := masters.Nodes[0].Status()
			require.NoError(t, err)
			require.Zero(t, s.Config)
			require.Contains(t, c.do("INFO", "diskv"), "service:plain")
		}
		got := create("--dry-run")
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		require.Contains(t, got.stdout, "would create config 1, with all 16384 shards at group 1 ("+g.Addrs[0]+")")
		unchanged()

		c.expect("OK", "MSET", "a", "1", "b", "2")
		c.expect("0", "PUBLISH", "news", "x")
		c.expect("1", "MOVE", "b", "3")
		got = create("--force")
		require.Equal(t, cli.ExitFailure, got.status)
		require.Regexp(t, `^obstacle: database 3 holds keys \(1\).*\n.*\nCOMMAND.*\nMOVE +1 .* 3\nMSET +1 +\d+s ago +keys in several shards +a b\n`+
			`note: this report may lack calls older than .*\n.*\nnote: the cluster will (not )?forward: .*\nnote: clients have sent PUBLISH: `, got.stdout)
		require.Contains(t, c.do("DISKV.CLUSTER", "CREATE", masters.Addrs[0]), "database 3 holds keys")
		unchanged()

		c.expect("OK", "FLUSHALL")
		got = create("--json")
		require.Contains(t, got.stderr, "(--force overrides)")
		require.Equal(t, []string{"a", "b"}, parse[creationPlan](t, got).Refused[1].Example)
		unchanged()
		require.True(t, parse[creationPlan](t, create("--json", "--force")).Done)
		require.Contains(t, create("--dry-run").stdout, "sharded already")

		// An abandoned attempt has left these shardmasters with the same config. They pass for those of the group.
		others := inproc.StartShardmasters(t, 1, withSecret, func(o *server.Options) { o.Advertise = masters.Addrs[0] })
		dialPlain(t, others.Addrs[0], clusterPassword).expect("1", "DISKV.SHARDS", "JOIN", "1", g.Addrs[0])
		require.Eventually(t, func() bool {
			s, err := others.Nodes[0].Status()
			return err == nil && s.Standings[0].Settled == 1
		}, patience, pollInterval)
		require.Contains(t, do("cluster", "create", "--dry-run", others.Addrs[0]).stdout, "cannot change its cluster")
		require.Contains(t, c.do("DISKV.CLUSTER", "CREATE", others.Addrs[0]), "cannot change its cluster")
		late := inproc.Start(t, 1, withSecret)
		require.Contains(t, loggedIn(t, late.Addrs[0])("cluster", "create", masters.Addrs[0]).stdout, "another group 1")

		masters.Stop(0)
		masters.Options[0].Listen += "-moved"
		masters.Run(0)
		require.Contains(t, do("cluster", "create", masters.Options[0].Listen).stdout, "Add --shardmasters")
		require.Contains(t, c.do("INFO", "diskv"), "shardmasters:"+masters.Options[0].Listen)
	})
}

func TestAnImportDoesNotStandAgainstAConversion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, masters := inproc.Start(t, 1, withSecret), inproc.StartShardmasters(t, 1, withSecret)
		do, file := loggedIn(t, g.Addrs[0]), saved(t, sampleDump(t))
		for _, args := range [][]string{{"import", file}, {"import", file}, {"import", file, "--replace"}, {"cluster", "create", masters.Addrs[0]}} {
			got := do(args...)
			require.Equal(t, cli.ExitOK, got.status, "%v: %s%s", args, got.stdout, got.stderr)
		}
	})
}

func TestClusterCreateChecksBothSides(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters, open := inproc.StartShardmasters(t, 1, withSecret).Addrs[0], inproc.StartShardmasters(t, 1).Addrs[0]
		unformed := inproc.New(t, 1, withSecret, func(o *server.Options) { o.Service, o.Group, o.Bootstrap = paxos.ServiceShardmaster, 0, false })
		unformed.Run(0)
		start := func(change func(*server.Options)) string { return inproc.Start(t, 1, withSecret, change).Addrs[0] }
		plain, archived := start(withForwarding), start(func(o *server.Options) { o.Archive = t.TempDir() })
		for _, tc := range []struct{ group, masters, want string }{
			{plain, plain, "is a member of this group"},
			{plain, archived, "is a member of a plain group"},
			{plain, plain + "-nobody", "must run"},
			{plain, open, "with the cluster secret and TLS of this group"},
			{plain, unformed.Addrs[0], "run diskvctl init"},
			{plain, masters + "," + masters, "have the same address"},
			{masters, plain, "--addr must name the plain group"},
			{archived, masters, "start all shardmasters with its --archive"},
			{start(func(o *server.Options) { o.ClusterSecret = "" }), masters, "runs without --cluster-secret-file"},
			{start(func(o *server.Options) { o.Advertise = "0.0.0.0:1" }), masters, "cannot dial"},
		} {
			got := loggedIn(t, tc.group)("cluster", "create", tc.masters)
			require.NotEqual(t, cli.ExitOK, got.status)
			require.Contains(t, got.stdout+got.stderr, tc.want)
		}
		got := at(t, start(func(o *server.Options) { o.Password = "" }))("cluster", "create", masters)
		require.Contains(t, got.stdout, "the default user has no password")
	})
}

func TestRestoreAcrossAConversion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location, backup := t.TempDir(), t.TempDir()
		archiving := func(o *server.Options) { o.Archive = location }
		g, masters := inproc.Start(t, 1, withSecret, archiving), inproc.StartShardmasters(t, 1, withSecret, archiving)
		c, do := dialPlain(t, g.Addrs[0], clusterPassword), loggedIn(t, g.Addrs[0])
		c.expect("OK", "SET", "k", "before")
		before, err := g.Nodes[0].Status()
		require.NoError(t, err)
		require.Equal(t, cli.ExitOK, do("cluster", "create", masters.Addrs[0]).status)
		c.expect("OK", "SET", "k", "after")
		made := parse[clusterBackup](t, do("backup", "--to", backup, "--json"))
		require.Eventually(t, func() bool {
			m, err := findMark(t.Context(), location, 0)
			return err == nil && paxos.Slot(m[1].Slot) >= made.Groups[1].Slot
		}, patience, pollInterval)
		g.Stop(0)
		masters.Stop(0)

		history := location + "/" + archive.IDOf(before.Identity).String()
		earlier := inproc.New(t, 1, withSecret)
		alone := []string{"restore", "--from", history, "--index=0", "--dir", earlier.Options[0].Dir}
		require.Contains(t, ctl(t, alone...).stderr, "a moment before diskvctl cluster create")
		got := ctl(t, append(alone, "--at", fmt.Sprint(before.Applied))...)
		require.Equal(t, cli.ExitOK, got.status, got.stderr)
		earlier.Run(0)
		awaitService(t, earlier, 0, paxos.ServicePlain)
		dialPlain(t, earlier.Addrs[0], clusterPassword).expect("before", "GET", "k")

		for _, from := range []string{location, backup} {
			newMasters := inproc.New(t, 1, withSecret, func(o *server.Options) { o.Service, o.Group = paxos.ServiceShardmaster, 0 })
			copied := inproc.New(t, 1, withSecret)
			for id, member := range []*inproc.Group{newMasters, copied} {
				got := ctl(t, "restore", "--from", from, "--index=0", "--dir", member.Options[0].Dir, "--group", fmt.Sprint(id), "--addresses", "1="+copied.Addrs[0],
					fmt.Sprint("--old-users=", from == backup))
				require.Equal(t, cli.ExitOK, got.status, got.stderr)
			}
			require.ErrorContains(t, copied.TryRun(0), "start it with --shardmasters", "the copy must not use those of the original")
			copied.Options[0].Service, copied.Options[0].Shardmasters = paxos.ServiceSharded, newMasters.Addrs
			newMasters.Run(0)
			copied.Run(0)
			awaitService(t, copied, 0, paxos.ServiceSharded)
			dialPlain(t, copied.Addrs[0], clusterPassword).expect("after", "GET", "k")
		}
	})
}
