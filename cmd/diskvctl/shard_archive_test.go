//go:build !e2e

// These tests wait for the timers of the archive, so they run only in virtual time.

package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/server"
	"diskv/tests/bubble"
	"diskv/tests/inproc"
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

		require.Contains(t, loggedIn(t, two.Addrs[0])("option", "set", "archive", "").stderr, "only be restored as a whole")
		require.Contains(t, do("status").stdout, "next: group 2 has no archive")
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
		time.Sleep(10 * time.Second)
		require.Contains(t, do("backup", "verify", location).stderr, "no moment of the cluster can be restored, and group 1 has no history here")
		require.Contains(t, do("backup", "verify", other).stderr, "but not their shardmasters")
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
