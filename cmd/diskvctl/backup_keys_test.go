//go:build !e2e

// These tests wait for the timers of the archive, so they run only in virtual time.

package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/datadir/archive"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func newBackupKey(t *testing.T) (file, public string) {
	t.Helper()
	key := parse[generatedKey](t, ctl(t, "backup", "keygen", "--json", filepath.Join(t.TempDir(), "backup.key")))
	return key.File, string(key.PublicKey)
}

// requireEncrypted checks each snapshot and segment at a location.
func requireEncrypted(t *testing.T, location string) {
	t.Helper()
	files, _ := filepath.Glob(location + "/*/[ls]*/0*")
	require.NotEmpty(t, files)
	for _, file := range files {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		require.True(t, bytes.HasPrefix(content, []byte("DISKVAGE")), file)
	}
}

func TestEncryptedArchiveThroughFailoverRetentionAndANewKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		oldFile, oldKey := newBackupKey(t)
		file, key := newBackupKey(t)
		g := inproc.Start(t, 3, withForwarding)
		do := at(t, g.Addrs...)
		succeeds(t, do("option", "set", "backup-public-key", oldKey))
		succeeds(t, do("option", "set", "archive", location))
		write := func(times int) {
			for range times {
				repeatable(t, g.Addrs[0], "INCR n")
				time.Sleep(3 * time.Second)
			}
		}
		write(2)
		succeeds(t, do("option", "set", "backup-public-key", key))
		leader := g.Leader()
		g.Stop(leader)
		g.Run(leader)
		g.AwaitReady()
		write(2)
		requireEncrypted(t, location)
		require.Contains(t, do("backup", "verify", location).stderr, "give the file of its private key with --private-key")
		require.Regexp(t, "the private key is wrong.*"+oldKey, do("backup", "verify", location, "--private-key", file).stderr)
		require.Contains(t, do("backup", "verify", location, "--private-key", file, "--private-key", oldFile).stdout, "verified")

		succeeds(t, do("option", "set", "archive-retention", "6s"))
		write(6)
		for i := range g.Nodes {
			g.Stop(i)
		}
		history := parse[[]archive.Summary](t, do("backup", "verify", "--json", location, "--private-key", file))[0]
		require.Equal(t, history.Snapshots+history.Segments, history.Encrypted)

		require.Contains(t, restoreInto(t, g, 0, location, "--private-key", oldFile).stderr, "the private key is wrong")
		for i := range g.Nodes {
			succeeds(t, restoreInto(t, g, i, location, "--private-key", file))
			g.Run(i)
		}
		require.Equal(t, "10", string(repeatable(t, g.Addrs[0], "GET n").Str))
		require.Contains(t, do("backup", "--to", t.TempDir()).stdout, "encrypted", "the restored group keeps the key")
	})
}

func TestFirstKeyLeavesNoObjectPlain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		file, key := newBackupKey(t)
		g := inproc.Start(t, 3, withForwarding, archivingTo(location), func(o *server.Options) { o.BackupPublicKey = key })
		do := at(t, g.Addrs...)
		repeatable(t, g.Addrs[0], "SET k v")
		retried(t, "verified", do, "backup", "verify", location, "--private-key", file)
		requireEncrypted(t, location)
		retried(t, "archive .*, backups encrypted\n", do, "status")
		retried(t, `"backup-public-key",\s*"value": "`+key+`",\s*"stored": true`, do, "option", "list", "--json")

		succeeds(t, do("option", "set", "backup-public-key", ""))
		time.Sleep(time.Second) // the flag must not bring the key back
		retried(t, "archive .*, backups not encrypted\n", do, "status")
	})
}

func TestEncryptedSingleBackup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		file, key := newBackupKey(t)
		require.Contains(t, ctl(t, "backup", "keygen", file).stderr, "name a new file")
		private, err := os.ReadFile(file)
		require.NoError(t, err)
		g := inproc.Start(t, 1)
		do := at(t, g.Addrs...)
		for _, name := range []string{"backup-public-key", "backup-private-key", "archive"} {
			require.Contains(t, do("option", "set", name, strings.Fields(string(private))[4]).stderr, "this is a private key")
		}
		require.Contains(t, do("option", "set", "backup-public-key", "").stderr, "not encrypted")
		succeeds(t, do("option", "set", "backup-public-key", key))
		large := make([]byte, 1<<20)
		_, _ = rand.Read(large)
		repeatable(t, g.Addrs[0], fmt.Sprintf("SET large %x", large))
		repeatable(t, g.Addrs[0], "SAVE")
		g.Stop(0)
		g.Run(0)
		require.True(t, parse[backedUp](t, do("backup", "--json", "--to", location)).Encrypted)
		requireEncrypted(t, location)
		succeeds(t, do("backup", "verify", location, "--private-key", file))
	})
}

func TestRestoreKeepsTheNewestKeyThatItCanRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		oldFile, oldKey := newBackupKey(t)
		file, key := newBackupKey(t)
		g := inproc.Start(t, 1)
		do := at(t, g.Addrs...)
		var slots []string
		for _, public := range []string{"", oldKey, key} {
			succeeds(t, do("option", "set", "backup-public-key", public))
			slots = append(slots, fmt.Sprint(parse[backedUp](t, do("backup", "--json", "--to", location)).Slot))
		}
		restore := func(slot string, flags ...string) restored {
			return parse[restored](t, do(append([]string{"restore", "--json", "--from", location, "--at", slot, "--index", "0", "--dir", t.TempDir(), "--private-key", oldFile}, flags...)...))
		}
		for i, slot := range slots {
			got := restore(slot, "--private-key", file)
			require.Equal(t, key, got.Kept.Key)
			require.Equal(t, i < 2, got.Kept.KeyChanged)
			require.Empty(t, got.Notes)
		}
		for i, want := range []string{"does NOT encrypt", oldKey} {
			got := restore(slots[i])
			require.Contains(t, strings.Join(got.Notes, "\n"), want)
		}

		repeatable(t, g.Addrs[0], "ACL SETUSER shop on >leaked")
		succeeds(t, do("option", "set", "backup-public-key", oldKey))
		slot := fmt.Sprint(parse[backedUp](t, do("backup", "--json", "--to", location)).Slot)
		succeeds(t, do("option", "set", "backup-public-key", key))
		succeeds(t, do("backup", "--to", location))
		got := do("restore", "--from", location, "--at", slot, "--index", "0", "--dir", t.TempDir(), "--private-key", oldFile)
		require.Regexp(t, "could bring back revoked passwords.*the private key is wrong", got.stderr)
	})
}

func TestNoGroupOfAnEncryptedClusterStaysPlain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		file, key := newBackupKey(t)
		masters := inproc.StartShardmasters(t, 1)
		g, do := inproc.StartSharded(t, masters, 1, 1), at(t, masters.Addrs...)
		succeeds(t, do("option", "set", "backup-public-key", key))
		succeeds(t, do("option", "set", "archive", location))
		succeeds(t, do("shard", "join", "1", g.Addrs[0]))
		time.Sleep(15 * time.Second)
		requireEncrypted(t, location)
		succeeds(t, do("backup", "verify", location, "--private-key", file))
		succeeds(t, do("restore", "--from", location, "--private-key", file, "--group", "1", "--addresses", "same", "--index", "0", "--dir", t.TempDir()))

		plain := inproc.StartSharded(t, masters, 2, 1, archivingTo(location))
		require.Contains(t, do("shard", "join", "2", plain.Addrs[0]).stderr, "in plain text")
		emptied := inproc.StartSharded(t, masters, 3, 1)
		retried(t, "the group has backup-public-key", at(t, emptied.Addrs...), "option", "set", "backup-public-key", "") // once it has the level of the cluster
		require.Contains(t, do("shard", "join", "3", emptied.Addrs[0]).stderr, "in plain text")

		_, next := newBackupKey(t)
		g.Stop(0)
		require.Contains(t, do("option", "set", "backup-public-key", "").stderr, "but not yet in group 1")
		g.Run(0)
		g.AwaitReady()
		time.Sleep(15 * time.Second) // only a command turns the encryption off
		require.Contains(t, do("status").stdout, "encrypts its backups, but the shardmasters do not")
		require.Contains(t, do("backup", "--to", t.TempDir()).stderr, "only some groups encrypt")
		succeeds(t, at(t, g.Addrs...)("option", "set", "backup-public-key", next))
		succeeds(t, do("backup", "--to", t.TempDir()))
	})
}

func TestEncryptedGroupNeedsEncryptedShardmasters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, key := newBackupKey(t)
		masters := inproc.StartShardmasters(t, 1, withSecret).Addrs[0]
		do := loggedIn(t, inproc.Start(t, 1, withSecret, withForwarding).Addrs[0])
		succeeds(t, do("option", "set", "backup-public-key", key))
		require.Contains(t, do("cluster", "create", masters).stdout, "but the shardmasters do not")
		_, another := newBackupKey(t)
		succeeds(t, loggedIn(t, masters)("option", "set", "backup-public-key", another))
		require.Contains(t, do("cluster", "create", masters).stdout, "option set backup-public-key "+key)
		succeeds(t, loggedIn(t, masters)("option", "set", "backup-public-key", key))
		succeeds(t, do("cluster", "create", masters))
	})
}
