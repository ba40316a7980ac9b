package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/datadir/inspect"
	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/tests/support/legacytest"
)

// unpack writes a recording into a new working directory.
func unpack(t *testing.T, name string) *legacytest.Recording {
	t.Helper()
	old := legacytest.Load(t, name)
	t.Chdir(t.TempDir())
	require.NoError(t, old.Files.Write(vfs.OS, "."))
	return old
}

// expect runs a command line, and requires its exit status and a text in its output.
func expect(t *testing.T, line string, status int, text string) {
	t.Helper()
	r := call("", strings.Fields(line)...)
	require.Equal(t, status, r.status, "%s: %v", line, r)
	require.Contains(t, r.stdout+r.stderr, text, line)
	if status != exitDamaged {
		require.NotContains(t, r.stdout+r.stderr, "damaged", line)
	}
}

// startOld starts members on their recorded directories and addresses, and returns the addresses.
func startOld(t *testing.T, dirs []string, change func(*server.Options)) (addrs []string) {
	t.Helper()
	for _, dir := range dirs {
		addrs = append(addrs, legacytest.Address(dir))
	}
	g := inproc.New(t, len(dirs), change, func(o *server.Options) {
		o.Dir, o.Listen, o.Bootstrap = dirs[o.Index], addrs[o.Index], false
		if len(dirs) > 1 {
			o.Peers = addrs
		}
	})
	for i := range dirs {
		g.Run(i)
	}
	return addrs
}

// convertAndStart converts a group of three from two directories.
func convertAndStart(t *testing.T, name string, a, b int, change func(*server.Options)) (addrs []string) {
	t.Helper()
	dirs := []string{name + "-0", name + "-1", name + "-2"}
	expect(t, fmt.Sprintf("convert --out %s.genesis %s %s", name, dirs[a], dirs[b]), cli.ExitOK, "recover --install")
	for i, dir := range dirs {
		expect(t, fmt.Sprintf("recover --install %s.genesis --dir %s --index %d", name, dir, i), cli.ExitOK, "now belongs")
	}
	return startOld(t, dirs, change)
}

// requireServed requires the recorded keys, and a new write.
func requireServed(t *testing.T, old *legacytest.Recording, addrs []string) (context.Context, *client.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	c, err := client.Open(ctx, addrs...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	for key, want := range old.Keys {
		value, _, err := c.Get(ctx, key)
		require.NoError(t, err, key)
		require.Equal(t, want.Value, legacytest.Abridge(string(value)), key)
		ttl, err := c.Do(ctx, client.Query("TTL", key))
		require.NoError(t, err)
		require.Equal(t, want.Expiry > 0, ttl.Int > 0, key)
	}
	require.NoError(t, c.Put(ctx, "new", []byte("value")))
	return ctx, c
}

func TestConvertAPlainGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := unpack(t, "plain")
		requireServed(t, old, convertAndStart(t, "plain", 0, 2, func(*server.Options) {}))
	})
}

func TestConvertAClusterDuringAMigration(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := unpack(t, "sharded")
		masters := convertAndStart(t, "master", 2, 0, func(o *server.Options) { o.Service, o.Group = paxos.ServiceShardmaster, 0 })
		sharded := func(group uint64) func(*server.Options) {
			return func(o *server.Options) { o.Service, o.Group, o.Shardmasters = paxos.ServiceSharded, group, masters }
		}
		one := convertAndStart(t, "one", 1, 2, sharded(1))
		startOld(t, []string{"two"}, sharded(2))
		ctx, c := requireServed(t, old, one)

		// The shardmasters have adopted both groups, so that shards can move again.
		ask := func(words ...string) (v client.Value) {
			require.Eventually(t, func() bool {
				for _, addr := range masters {
					var err error
					if v, err = c.Ask(ctx, addr, words...); err == nil {
						return true
					}
				}
				return false
			}, patience, tick)
			return v
		}
		ask("DISKV.SHARDS", "LEAVE", "1")
		for len(ask("DISKV.SHARDS", "GROUPS").Elems) > 1 {
			require.NoError(t, c.Put(ctx, "new", []byte("during the move")))
		}
		requireServed(t, old, []string{legacytest.Address("two")})
	})
}

func TestConvertNeedsAMajorityOfOneGroup(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		unpack(t, "plain")
		require.NoError(t, legacytest.Load(t, "small").Files.Write(vfs.OS, "."))
		require.NoError(t, os.CopyFS("copy", os.DirFS("plain-1")))
		expect(t, "convert plain-0 plain-1", cli.ExitUsage, "--out is required")
		expect(t, "convert --out g plain-0", exitSuspect, "2 of the 3 members, and there are 1")
		expect(t, "convert --out g plain-1 plain-1", cli.ExitFailure, "given twice")
		expect(t, "convert --out g plain-1 copy", cli.ExitFailure, "both belong to member 1")
		expect(t, "convert --out g plain-1 single", cli.ExitFailure, "different groups")
		expect(t, "convert --out g plain-1 "+formatted(t), cli.ExitFailure, "is not a data directory of the release before 0.1")
		spoilOld(t, "copy")
		expect(t, "convert --out g plain-0 copy", exitSuspect, "the log in copy is suspect")
		require.NoFileExists(t, "g")
		expect(t, "convert --out g plain-0 copy plain-2", cli.ExitOK, "is the initial snapshot of group 1")
		expect(t, "convert --out g plain-0 plain-2", cli.ExitFailure, "already exists")
		expect(t, "convert --out h --accept-loss plain-0", cli.ExitOK, "Accepted loss")
	})
}

// spoilOld makes the end of a recorded log suspect.
func spoilOld(t *testing.T, dir string) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "wal", "0*", "0*"))
	require.NoError(t, err)
	for _, path := range segments {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, []byte(strings.TrimRight(string(content), "\x00")), 0o600))
	}
	spoil(t, dir, strings.Repeat(garbage, 5))
}

// Release 0.1 took an old member for damaged, and quarantined its files.
func TestConvertQuarantinedMembers(t *testing.T) {
	unpack(t, "plain")
	var lost []string
	for i, dir := range []string{"plain-0", "plain-1"} {
		id := inspect.OpenOld(dir).Identity
		id.Phase, id.LogID, id.Release = replica.PhaseRecovering, 0, release.First
		require.NoError(t, os.WriteFile(dir+"/IDENTITY", replica.AppendIdentity(nil, id), 0o600))
		lost = append(lost, dir+"/quarantine/lost-1")
		require.NoError(t, os.Mkdir(lost[i], 0o700))
		for _, name := range []string{"/wal", "/snapshot"} {
			require.NoError(t, os.Rename(dir+name, lost[i]+name))
		}
		expect(t, "recover --force-new-group --out g --dir "+dir+" --quarantined "+lost[i], cli.ExitFailure, "diskvlog convert")
	}
	expect(t, "convert --out g "+strings.Join(lost, " "), cli.ExitOK, "up to 45")
}

func TestToolsNameAnOldDirectory(t *testing.T) {
	unpack(t, "sharded")
	for dir, next := range map[string]string{"master-0": "diskvlog convert", "one-1": "diskvlog convert", "two": "start diskvd"} {
		expect(t, "info "+dir, cli.ExitOK, next)
		expect(t, "verify "+dir, cli.ExitOK, next)
		snapshots, err := filepath.Glob(dir + "/snapshot/*.snap")
		require.NoError(t, err)
		for _, line := range []string{
			"dump DIR", "dump DIR/wal", "dump " + snapshots[0], "stat DIR", "replay DIR --until end --resp --out x",
			"recover --force-new-group --out g --dir DIR",
		} {
			expect(t, strings.Replace(line, "DIR", dir, 1), cli.ExitFailure, next)
		}
		require.NoError(t, os.Link(snapshots[0], dir+".snap"))
		expect(t, "dump "+dir+".snap", cli.ExitFailure, "release before 0.1")
		expect(t, "recover --dir new --index 0 --install "+dir+".snap", cli.ExitFailure, "release before 0.1")
	}
	expect(t, "verify one-0 one-1", cli.ExitOK, "not compared: a directory has the formats of the release before 0.1")
	expect(t, "repair one-0", cli.ExitFailure, "diskvlog convert")
	require.NoError(t, os.Truncate("two.snap", 1000))
	expect(t, "verify two", exitDamaged, "ends early")
}

func TestRepairASuspectOldSingleNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		old := unpack(t, "small")
		spoilOld(t, "single")
		_, err := startOn(t, "single")
		require.ErrorContains(t, err, "diskvlog repair --accept-torn-tail")
		expect(t, "verify single", exitSuspect, "diskvlog repair")
		expect(t, "repair single", exitSuspect, "--accept-torn-tail")
		expect(t, "repair single --accept-torn-tail", cli.ExitOK, "truncated")
		requireServed(t, old, startOld(t, []string{"single"}, func(*server.Options) {}))
	})
}
