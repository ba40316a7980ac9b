//go:build !e2e

// These tests wait for the timers of the archive, so they run only in virtual time.

package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func archivingTo(location string) func(*server.Options) {
	return func(o *server.Options) { o.Archive, o.ArchiveRetention = location, 48*time.Hour }
}

func TestNewGroupTakesTheArchiveOfItsCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		masters := inproc.StartShardmasters(t, 1, withSecret, archivingTo(location))
		one, two := inproc.StartSharded(t, masters, 1, 3, withSecret), inproc.StartSharded(t, masters, 2, 1, withSecret)
		do := loggedIn(t, masters.Addrs[0])
		succeeds(t, do(append([]string{"shard", "join", "1"}, one.Addrs...)...))
		dialPlain(t, masters.Addrs[0], clusterPassword).expect("2", "DISKV.SHARDS", "JOIN", "2", two.Addrs[0]) // without diskvctl
		require.Eventually(t, func() bool {
			m, _ := findMark(t.Context(), location, 0)
			return len(m) == 3
		}, patience, time.Second)
		options := parse[[]groupOption](t, loggedIn(t, one.Addrs[0])("option", "list", "--json"))
		require.Equal(t, []groupOption{{"archive", location, true}, {"archive-retention", "48h0m0s", true}}, options[:2])
		healthy(t, do)
		succeeds(t, do("backup", "verify", location))

		succeeds(t, loggedIn(t, two.Addrs[0])("option", "set", "archive", ""))
		for _, g := range []*inproc.Group{masters, one, two} {
			require.Empty(t, optionOf(t, g, "archive"))
		}
	})
}

// optionOf returns an option at the first member of a group with a password.
func optionOf(t *testing.T, g *inproc.Group, name string) string {
	t.Helper()
	all := parse[[]groupOption](t, loggedIn(t, g.Addrs[0])("option", "list", "--json"))
	return all[slices.IndexFunc(all, func(o groupOption) bool { return o.Name == name })].Value
}

// startSecuredCluster returns three shardmasters and two joined groups, of three members and of one.
func startSecuredCluster(t *testing.T) (masters, one, two *inproc.Group) {
	t.Helper()
	masters = inproc.StartShardmasters(t, 3, withSecret)
	one, two = inproc.StartSharded(t, masters, 1, 3, withSecret), inproc.StartSharded(t, masters, 2, 1, withSecret)
	succeeds(t, loggedIn(t, masters.Addrs...)(append([]string{"shard", "join", "1"}, one.Addrs...)...))
	succeeds(t, loggedIn(t, masters.Addrs...)("shard", "join", "2", two.Addrs[0]))
	return masters, one, two
}

func TestBackupOptionsHoldInTheWholeCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters, one, two := startSecuredCluster(t)
		groups := []*inproc.Group{masters, one, two}
		for _, addr := range slices.Concat(masters.Addrs, one.Addrs[:2], two.Addrs) {
			_, key := newBackupKey(t)
			for name, value := range map[string]string{"archive": t.TempDir(), "backup-public-key": key, "archive-retention": fmt.Sprint(len(key), "h0m0s")} {
				dialPlain(t, addr, clusterPassword).expect("OK", "DISKV.OPTION", name, value)
				for _, g := range groups {
					require.Equal(t, value, optionOf(t, g, name))
				}
			}
		}

		_, key := newBackupKey(t)
		one.Stop(2)
		two.Stop(0)
		time.Sleep(5 * time.Second)
		fails(t, cli.ExitFailure, "but not yet in group 2 (", loggedIn(t, one.Addrs[0])("option", "set", "backup-public-key", key))
		require.Equal(t, key, optionOf(t, one, "backup-public-key"))
		two.Run(0)
		two.AwaitReady()
		require.Eventually(t, func() bool { return optionOf(t, two, "backup-public-key") == key }, patience, time.Second)

		for i := range masters.Nodes {
			masters.Stop(i)
		}
		fails(t, cli.ExitFailure, "the shardmasters have not confirmed", loggedIn(t, two.Addrs[0])("option", "set", "backup-public-key", ""))
		require.Equal(t, key, optionOf(t, two, "backup-public-key"))
	})
}

func TestTheKeyOfAJoiningGroupBecomesThatOfAPlainTextCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, key := newBackupKey(t)
		masters, one, _ := startSecuredCluster(t)
		three := inproc.StartSharded(t, masters, 3, 1, withSecret, func(o *server.Options) { o.BackupPublicKey = key })
		succeeds(t, loggedIn(t, masters.Addrs...)("shard", "join", "3", three.Addrs[0]))
		require.Eventually(t, func() bool { return optionOf(t, one, "backup-public-key") == key }, patience, time.Second)
	})
}

func TestShardmastersTakeThePasswordOfTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters, one, two := startSecuredCluster(t)
		requireOnly := func(i int, password, revoked string) {
			require.Contains(t, dialPlain(t, masters.Addrs[i], password).do("AUTH", revoked), "WRONGPASS")
		}
		file := filepath.Join(t.TempDir(), "password")
		masters.Stop(2)
		succeeds(t, loggedIn(t, one.Addrs...)("user", "rotate", "default", file, "--grace", "0s"))
		rotated, err := cli.PasswordIn(file)
		require.NoError(t, err)
		requireOnly(0, rotated, clusterPassword)

		t.Log("without the groups, they have it from their disks, or from each other")
		for i := range one.Nodes {
			one.Stop(i)
		}
		two.Stop(0)
		masters.Stop(0)
		masters.Stop(1)
		masters.Run(1)
		requireOnly(1, rotated, clusterPassword)
		masters.Run(2)
		requireOnly(2, rotated, clusterPassword)

		t.Log("a revocation that a minority has is no success, and the others follow")
		for i := range one.Nodes {
			one.Run(i)
		}
		two.Run(0)
		one.AwaitReady()
		two.AwaitReady()
		masters.Stop(1)
		masters.Stop(2)
		c := dialPlain(t, two.Addrs[0], rotated)
		c.expect("0", "ACL", "DELUSER", "other")
		require.Contains(t, c.do("CONFIG", "SET", "requirepass", "third"), "the old rights may still hold in the shardmaster group")
		masters.Run(0)
		require.Eventually(t, func() bool { return dialPlain(t, masters.Addrs[0]).do("AUTH", "third") == "OK" }, patience, time.Second)

		masters.Run(1)
		t.Log("a user without the rights of an operator gets none at the shardmasters")
		c.expect("OK", "ACL", "SETUSER", "admin", "on", ">admin", "+@all")
		c.expect("OK", "AUTH", "admin", "admin")
		c.expect("OK", "ACL", "SETUSER", "default", "resetpass", ">app", "-@dangerous")
		time.Sleep(5 * time.Second)
		requireOnly(1, "third", "app")

		c.expect("OK", "ACL", "SETUSER", "default", "off")
		require.Contains(t, dialPlain(t, masters.Addrs[1]).do("AUTH", "third"), "WRONGPASS")
	})
}

func TestJoinRefusesAGroupThatWouldEndTheBackups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location, other := t.TempDir(), t.TempDir()
		masters := inproc.StartShardmasters(t, 1, archivingTo(location))
		g, do := inproc.StartSharded(t, masters, 1, 1, archivingTo(other)), at(t, masters.Addrs...)
		require.Contains(t, do("shard", "join", "1", g.Addrs[0]).stderr, "it lacks the history that the shardmasters write to "+location)
		succeeds(t, at(t, g.Addrs...)("option", "set", "archive", ""))
		require.Contains(t, do("shard", "join", "1", g.Addrs[0]).stderr, "has turned the archive off")

		succeeds(t, do("shard", "join", "1", g.Addrs[0], "--force"))
		g.Stop(0) // before its next question for the archive of the cluster
		time.Sleep(10 * time.Second)
		require.Contains(t, do("backup", "verify", location).stderr, "no moment of the cluster can be restored, and group 1 has no history here")
		require.Contains(t, do("backup", "verify", other).stderr, "but not their shardmasters")
		g.Run(0)
		require.Eventually(t, func() bool { return do("backup", "verify", location).stderr == "" }, patience, time.Second)
	})
}

func TestVerifyFailsWhenTheMarksEnd(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		masters := inproc.StartShardmasters(t, 1)
		g, do := inproc.StartSharded(t, masters, 1, 1), at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", g.Addrs[0]))
		succeeds(t, do("option", "set", "archive", location)) // the group follows
		time.Sleep(15 * time.Second)
		masters.Stop(0)
		writeLater := func() outcome {
			time.Sleep(20 * time.Second)
			succeeds(t, at(t, g.Addrs...)("set", "k", "v"))
			time.Sleep(3 * time.Second)
			return do("backup", "verify", location)
		}
		succeeds(t, writeLater()) // the cluster was idle until a moment ago
		require.Regexp(t, "newest restorable moment of the cluster is .* the log of group 1 goes on", writeLater().stderr)
	})
}

func TestOnlyACommandShortensTheRetentionOfAGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		longer := func(o *server.Options) { o.Archive, o.ArchiveRetention = location, 720*time.Hour }
		masters := inproc.StartShardmasters(t, 1, withSecret, archivingTo(location))
		plain := inproc.Start(t, 1, withSecret, longer)
		refused := loggedIn(t, plain.Addrs[0])("cluster", "create", masters.Addrs[0])
		fails(t, cli.ExitFailure, "1 obstacle", refused)
		require.Contains(t, refused.stdout, "option set archive-retention 720h0m0s")

		one := inproc.StartSharded(t, masters, 1, 1, withSecret, longer)
		do := loggedIn(t, masters.Addrs[0])
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		time.Sleep(15 * time.Second)
		require.Equal(t, "720h0m0s", optionOf(t, one, "archive-retention"))
		succeeds(t, do("option", "set", "archive-retention", "48h"))
		require.Equal(t, "48h0m0s", optionOf(t, one, "archive-retention"))
	})
}

func TestAClusterWithTwoBackupKeysRisesOnlyWhenOneIsChosen(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, retired := newBackupKey(t)
		_, current := newBackupKey(t)
		old := func(key string) func(*server.Options) {
			return func(o *server.Options) {
				o.Replica.Level, o.Replica.UpgradeDelay, o.BackupPublicKey = release.ClusterBackups-1, time.Millisecond, key
				o.Archive = t.TempDir()
			}
		}
		masters := inproc.StartShardmasters(t, 1, withSecret, old(retired))
		one := inproc.StartSharded(t, masters, 1, 1, withSecret, old(current), func(o *server.Options) { o.Archive = masters.Options[0].Archive })
		do := loggedIn(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		one.Upgrade(release.Current)
		masters.Upgrade(release.Current)
		require.Never(t, func() bool { return hasClusterForward(masters) }, 12*time.Second, time.Second)
		require.Contains(t, do("status").stdout, "option set backup-public-key "+current)

		succeeds(t, do("option", "set", "backup-public-key", current))
		require.Eventually(t, func() bool { return hasClusterForward(one) }, time.Minute, 100*time.Millisecond)
		require.Equal(t, current, optionOf(t, one, "backup-public-key"))
	})
}
