package datadir

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

// open returns an open directory of member 0 in a group of the given size.
func open(t *testing.T, size int) *Dir {
	t.Helper()
	d, err := Open(Options{Path: filepath.Join(t.TempDir(), "d"), Group: 1, Size: size, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func TestAMemberThatAwaitsInitTakesAnotherSize(t *testing.T) {
	o := Options{FS: vfs.NewMem(), Path: "data", Group: 1, Logger: slog.New(slog.DiscardHandler), AwaitInit: true}
	nonces := map[uint64]bool{}
	for _, o.Size = range []int{5, 3, 1, 3} {
		require.NoError(t, CheckOwner(o))
		d, err := Open(o)
		require.NoError(t, err)
		_, _, err = d.Load()
		require.NoError(t, err)
		require.NoError(t, d.Close())
		id, _ := ReadIdentity(o.FS, o.Path)
		require.Equal(t, o.Size, id.Size)
		nonces[id.Incarnation.Nonce] = true
	}
	require.Len(t, nonces, 4)

	o.Size, o.AwaitInit = 1, false
	require.ErrorContains(t, CheckOwner(o), "belongs to a group of 3 members")

	o.Size, o.AwaitInit = 3, true
	d, err := Open(o)
	require.NoError(t, err)
	require.NoError(t, d.Reset("it has been in a group"))
	require.NoError(t, d.Close())
	o.Size = 5
	_, err = Open(o)
	require.ErrorContains(t, err, "belongs to a group of 3 members")
}

// Somebody removes the directory file by file, and LOCK comes last.
func TestMissingFileMeansThatTheDirectoryIsGone(t *testing.T) {
	d := open(t, 1)
	require.NoError(t, d.Held())
	_, err := os.Stat(filepath.Join(d.Path(), "wal", "MANIFEST"))
	require.ErrorContains(t, d.Explain(err), "was moved or removed while this process used it")
	require.NoError(t, os.Remove(filepath.Join(d.Path(), "LOCK")))
	require.ErrorContains(t, d.Held(), "was moved or removed while this process used it")
}

func TestMovedDirectoryLeavesItsSuccessorAlone(t *testing.T) {
	d := open(t, 3)
	require.NoError(t, os.Rename(d.Path(), d.Path()+".old"))
	require.NoError(t, os.Mkdir(d.Path(), 0o700))
	require.ErrorContains(t, d.StorePeers([]byte("peers")), "was moved or removed")
	require.NoFileExists(t, d.peersPath())
}

// A killed process leaves names without a sync. The next one relies on them, for instance
// when it drops the log that a snapshot covers.
func TestLoadMakesAllNamesDurable(t *testing.T) {
	disk := vfs.NewMem()
	require.NoError(t, disk.Mkdir("data"))
	start := func() {
		d, err := Open(Options{FS: disk, Path: "data", Group: 1, Size: 3, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		_, _, err = d.Load()
		require.NoError(t, err)
		require.NoError(t, d.Close())
	}
	start()
	_, err := vfs.Create(disk, "data/snapshot/file")
	require.NoError(t, err)
	start()
	_, err = disk.CrashClone(vfs.Variant{Kind: vfs.Dropped}).Stat("data/snapshot/file")
	require.NoError(t, err)
}

func TestForeignLogIsNoDamageEvenIfItsReplayFails(t *testing.T) {
	d := open(t, 3)
	d.id.Phase, d.id.Cluster, d.id.LogID = replica.PhaseMember, 1, 1
	log, err := wal.Create(d.LogPath(), 2, paxos.AppendHardState(nil, paxos.HardState{})[:5], wal.Options{})
	require.NoError(t, err)
	require.NoError(t, log.Close())
	_, _, err = d.Load()
	require.ErrorContains(t, err, "the log is another replica's")
}
