//go:build !e2e

// These tests wait for the timers of the archive, so they run only in virtual time.

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir/archive"
	"diskv/internal/sys/conf"
	"diskv/internal/sys/memneed"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func TestRestoreKeepsThePresentUsers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g := inproc.Start(t, 3, withSecret, withForwarding)
		do, c := loggedIn(t, g.Addrs...), dialPlain(t, g.Addrs[0], clusterPassword)
		backUp := func() string { return fmt.Sprint(parse[backedUp](t, do("backup", "--json", "--to", location)).Slot) }
		c.expect("OK", "ACL", "SETUSER", "shop", "on", ">leaked", "~*", "+@all")
		c.expect("OK", "SET", "k", "v")
		moment := backUp()
		c.expect("OK", "ACL", "SETUSER", "shop", "resetpass", ">fresh")
		c.expect("OK", "FLUSHALL")
		present := backUp()
		try := func(flags ...string) outcome {
			return ctl(t, append([]string{"restore", "--from", location, "--at", moment, "--index", "0", "--dir", t.TempDir()}, flags...)...)
		}
		for _, flags := range [][]string{nil, {"--check"}} {
			fails(t, cli.ExitFailure, "--users-at "+present+" takes those of that slot, and --old-users", try(flags...))
		}
		require.Regexp(t, `keeps the present users.* slot `+present+`\n.*--old-users.*\n  user "shop" has got other passwords\n(?s:.*)--users-at `+present,
			succeeds(t, try("--users-at", present)))
		require.Contains(t, succeeds(t, try("--old-users")), "the OLD users and passwords")
		first := parse[restored](t, try("--json", "--users-at", present))
		require.Equal(t, parse[restored](t, try("--json", "--users-at", moment)).Cluster, parse[restored](t, try("--json", "--old-users")).Cluster)
		require.NotEqual(t, first.Cluster, parse[restored](t, try("--json", "--old-users")).Cluster)

		c.expect("OK", "ACL", "SETUSER", "late", "on")
		last := backUp()
		require.NotEqual(t, first.Cluster, parse[restored](t, try("--json", "--users-at", last)).Cluster)
		fails(t, cli.ExitFailure, "--users-at 99999", try("--users-at", "99999"))
		fails(t, cli.ExitFailure, "is before the restored slot", try("--at", last, "--users-at", moment))
		for i := range g.Nodes {
			g.Stop(i)
		}
		for i := range g.Nodes {
			require.Equal(t, first.Cluster, parse[restored](t, restoreInto(t, g, i, location, "--at", moment, "--users-at", present)).Cluster)
			g.Run(i)
		}
		g.AwaitReady()
		dialPlain(t, g.Addrs[0], "shop", "fresh").expect("v", "GET", "k")
		require.Contains(t, dialPlain(t, g.Addrs[0]).do("AUTH", "shop", "leaked"), "WRONGPASS")

		t.Log("a later history may have revoked further passwords")
		both := t.TempDir()
		require.NoError(t, os.CopyFS(both, os.DirFS(location)))
		dialPlain(t, g.Addrs[0], clusterPassword).expect("OK", "SET", "later", "v")
		succeeds(t, do("backup", "--to", both))
		earlier := filepath.Join(both, filepath.Base(first.Location))
		for from, superseded := range map[string]bool{earlier: true, first.Location: false} {
			source, err := (&restoreFlags{from: from}).find(t.Context(), archive.Target{})
			require.NoError(t, err)
			require.Equal(t, superseded, source.superseded != nil)
		}

		damageNewestSnapshot(t, location)
		require.Regexp(t, "could bring back revoked passwords.* is damaged.*--users-at "+moment, try().stderr)
		require.Contains(t, succeeds(t, try("--old-users")), "the OLD users and passwords")
	})
}

func TestAConfigFileRevivesNoPasswordAfterARestore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		g := inproc.Start(t, 1, withSecret, func(o *server.Options) {
			o.Directives = []conf.Directive{{Name: "user", Args: []string{"shop", "on", ">leaked", "+ping"}}}
		})
		dialPlain(t, g.Addrs[0], "shop", "leaked")
		dialPlain(t, g.Addrs[0], clusterPassword).expect("OK", "ACL", "SETUSER", "shop", "resetpass", ">fresh")
		slot := fmt.Sprint(parse[backedUp](t, loggedIn(t, g.Addrs...)("backup", "--json", "--to", location)).Slot)
		g.Stop(0)
		require.NoError(t, os.RemoveAll(g.Options[0].Dir))
		succeeds(t, restoreInto(t, g, 0, location, "--users-at", slot))
		g.Run(0)
		g.AwaitReady()
		require.Contains(t, dialPlain(t, g.Addrs[0], "shop", "fresh").do("AUTH", "shop", "leaked"), "WRONGPASS")
	})
}

func TestRestoreTakesLaterUsersFromTheOldDirectory(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			location := t.TempDir()
			g := inproc.Start(t, size, withSecret, withForwarding)
			operator := func() plainConn { return dialPlain(t, g.Addrs[0], clusterPassword) }
			for _, user := range []string{"intern", "shop", "late"} {
				operator().expect("OK", "ACL", "SETUSER", user, "on", ">leaked", "~*", "+@all")
			}
			operator().expect("OK", "SET", "k", "v")
			succeeds(t, loggedIn(t, g.Addrs...)("backup", "--to", location))
			restoreAs := func(label string, revoked ...string) {
				g.AwaitEven()
				succeeds(t, restoreInto(t, g, 0, location, "--check"))
				for i := range g.Nodes {
					g.Stop(i)
				}
				for i := range g.Nodes {
					require.Equal(t, g.Options[i].Dir, parse[restored](t, restoreInto(t, g, i, location, "--label", label)).Kept.Directory)
					g.Run(i)
				}
				g.AwaitReady()
				dialPlain(t, g.Addrs[0], "shop", "fresh").expect("v", "GET", "k")
				for _, user := range revoked {
					require.Contains(t, dialPlain(t, g.Addrs[0]).do("AUTH", user, "leaked"), "WRONGPASS")
				}
			}
			operator().expect("1", "ACL", "DELUSER", "intern")
			operator().expect("OK", "ACL", "SETUSER", "shop", "resetpass", ">fresh")
			operator().expect("OK", "FLUSHALL")
			restoreAs("monday", "intern", "shop")

			time.Sleep(time.Second)
			operator().expect("OK", "ACL", "SETUSER", "late", "off") // in the restored group
			restoreAs("tuesday", "intern", "shop", "late")

			stranger := inproc.Start(t, 1, withSecret)
			stranger.Stop(0)
			fails(t, cli.ExitFailure, "--old-users", restoreInto(t, stranger, 0, location))
		})
	}
}

func TestRestoreDoesWithoutANewestStateThatDoesNotFit(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := restoreFlags{from: t.TempDir(), dir: t.TempDir()}
		g := inproc.Start(t, 1, withSecret)
		do, c := loggedIn(t, g.Addrs...), dialPlain(t, g.Addrs[0], clusterPassword)
		c.expect("OK", "SET", "k", "v")
		moment := paxos.Slot(parse[backedUp](t, do("backup", "--json", "--to", r.from)).Slot)
		c.expect("OK", "SET", "flood", "v")
		succeeds(t, do("backup", "--to", r.from))
		source, err := r.find(t.Context(), archive.Target{Slot: moment})
		require.NoError(t, err)
		endedBy := func(cause error, usersAt paxos.Slot) (*archive.Present, error) {
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			return source.present(ctx, r.dir, usersAt, func(_, _ int64) { cancel(cause) })
		}
		_, err = endedBy(context.Canceled, 0)
		require.Error(t, err, "an interrupt")
		_, err = endedBy(memneed.ErrShort, source.history.End().Slot)
		require.ErrorContains(t, err, "--users-at")

		present, err := endedBy(memneed.ErrShort, 0)
		require.NoError(t, err)
		state, err := source.replay(nil)
		require.NoError(t, err)
		_, err = state.Keep(present, false)
		require.Regexp(t, "could bring back revoked passwords.*not enough memory for the newest state.*--users-at", err)
		kept, err := state.Keep(present, true)
		require.NoError(t, err)
		require.Equal(t, moment, kept.Slot)
		require.True(t, kept.OldUsers)
	})
}

func damageNewestSnapshot(t *testing.T, location string) {
	t.Helper()
	files, _ := filepath.Glob(location + "/*/s*/0*")
	require.NotEmpty(t, files)
	content, err := os.ReadFile(files[len(files)-1])
	require.NoError(t, err)
	content[len(content)/2]++
	require.NoError(t, os.WriteFile(files[len(files)-1], content, 0o600))
}

func TestRestoredClusterKeepsThePresentUsers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		masters := inproc.StartShardmasters(t, 1, withSecret)
		groups := []*inproc.Group{masters, inproc.StartSharded(t, masters, 1, 1, withSecret), inproc.StartSharded(t, masters, 2, 1, withSecret)}
		do := loggedIn(t, masters.Addrs...)
		for id, g := range groups[1:] {
			succeeds(t, do("shard", "join", fmt.Sprint(id+1), g.Addrs[0]))
		}
		c := dialPlain(t, groups[1].Addrs[0], clusterPassword)
		c.expect("OK", "ACL", "SETUSER", "shop", "on", ">leaked")
		succeeds(t, do("backup", "--to", location))
		m, err := findMark(t.Context(), location, 0)
		require.NoError(t, err)
		time.Sleep(time.Second)
		c.expect("OK", "ACL", "SETUSER", "shop", "resetpass", ">fresh")
		succeeds(t, do("backup", "--to", location))
		flags := []string{"--at", fmt.Sprint(int64(m.Number())), "--addresses", "same", "--group"}
		for id, g := range groups {
			require.Equal(t, m.Number(), parse[checkedRestore](t, restoreInto(t, g, 0, location, append(flags, fmt.Sprint(id), "--check")...)).Mark)
			g.Stop(0)
		}

		require.Empty(t, parse[restored](t, restoreInto(t, masters, 0, location, append(flags, "0")...)).Kept.Changes)
		require.Equal(t, []kv.UserChange{{Name: "shop", Change: "passwords"}}, parse[restored](t, restoreInto(t, groups[1], 0, location, append(flags, "1")...)).Kept.Changes)
		succeeds(t, restoreInto(t, groups[2], 0, location, append(flags, "2", "--old-users")...)) // the ledger must settle it for the newer password
		for _, g := range groups {
			g.Run(0)
		}
		for _, g := range groups[1:] {
			require.Contains(t, dialPlain(t, g.Addrs[0], "shop", "fresh").do("AUTH", "shop", "leaked"), "WRONGPASS")
		}
	})
}

func TestRestoreChecksWhileTheMemberRuns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location, foreign := t.TempDir(), t.TempDir()
		file, key := newBackupKey(t)
		wrong, _ := newBackupKey(t)
		g := inproc.Start(t, 1, archivingTo(location), func(o *server.Options) { o.BackupPublicKey = key })
		repeatable(t, g.Addrs[0], "SET k v")
		moment := string(fmt.Append(nil, repeatable(t, g.Addrs[0], "DISKV.SLOT k").Int))
		repeatable(t, g.Addrs[0], "DEL k")
		check := func(flags ...string) outcome { return restoreInto(t, g, 0, location, append(flags, "--check")...) }
		got := parse[checkedRestore](t, retried(t, "needed_bytes", check, "--private-key", file, "--at", moment))
		require.Equal(t, moment, fmt.Sprint(got.Slot))
		require.Positive(t, got.NeededBytes)

		require.NoError(t, os.WriteFile(filepath.Join(foreign, "notes"), nil, 0o600))
		fails(t, cli.ExitFailure, "give the file of its private key", check())
		fails(t, cli.ExitFailure, "the private key is wrong", check("--private-key", wrong))
		for want, flag := range map[string]string{
			"choose that moment or an earlier one": "--at=99999", "choose that moment or a later one": "--at=1990-01-01T00:00:00Z",
			"has members 0 to 0": "--index=1", "holds notes": "--dir=" + foreign, "is no directory": "--dir=" + foreign + "/notes/data",
		} {
			fails(t, cli.ExitFailure, want, check("--private-key", file, flag))
		}
		succeeds(t, check("--private-key", file, "--dir", foreign+"/new/data"))
		require.NoDirExists(t, foreign+"/new")
		repeatable(t, g.Addrs[0], "SET still serving")
	})
}

func TestRestoreRefusesADiskThatIsTooSmall(t *testing.T) {
	const gib = 1 << 30
	p := &archive.Preview{SnapshotBytes: 4 * gib, LogBytes: 8 * gib}
	_, err := checkSpace(p, "D", 4*gib)
	require.ErrorContains(t, err, "needs about 4.3 GiB of disk space, but D has only 4.0 GiB free")
	_, err = checkSpace(p, "D", 100*gib)
	require.NoError(t, err)
	require.Empty(t, p.Warnings)
	_, err = checkSpace(p, "D", 5*gib)
	require.NoError(t, err)
	require.Regexp(t, "may get short", p.Warnings)
}
