package datadir

import (
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/wal"
)

var volume = vfs.Tree{
	".aws/": "", ".aws/credentials": "key", ".snapshot/": "", ".bashrc": "", ".DS_Store": "x", "lost+found/": "",
	"@eaDir/": "", "#recycle/": "", "$RECYCLE.BIN/": "", "System Volume Information/": "", "Thumbs.db": "x",
}

func requireVolume(t *testing.T, dir string) {
	t.Helper()
	found, err := vfs.ReadTree(vfs.OS, dir)
	require.NoError(t, err)
	require.Subset(t, found, volume)
}

func TestForeignEntriesAreNoObstacle(t *testing.T) {
	for _, size := range []int{1, 3} {
		dir := t.TempDir()
		require.NoError(t, volume.Write(vfs.OS, dir))
		d, err := Open(Options{Path: dir, Group: 1, Size: size, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		require.Equal(t, replica.PhaseForming, d.Identity().Phase, "they are no remains of a lost disk")
		require.NoError(t, volume.Write(vfs.OS, d.LogPath()))
		_, _, err = d.Load()
		require.NoError(t, err)
		require.NoError(t, d.Close())
		requireVolume(t, dir)
		requireVolume(t, d.LogPath())
	}
}

func TestRestoreAcceptsForeignEntriesButNoOthers(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, volume.Write(vfs.OS, dir))
	d, err := Claim(dir)
	require.NoError(t, err)
	require.NoError(t, d.Close())
	require.NoError(t, vfs.Tree{"thesis.tex": ""}.Write(vfs.OS, dir))
	_, err = Claim(dir)
	require.ErrorContains(t, err, "holds thesis.tex")
}

func TestQuarantineLeavesForeignEntries(t *testing.T) {
	d := open(t, 3)
	log, err := wal.Create(d.LogPath(), 1, paxos.AppendHardState(nil, paxos.HardState{}), wal.Options{})
	require.NoError(t, err)
	require.NoError(t, log.Close())
	places := []string{d.Path(), d.LogPath(), d.snapshotPath()}
	for _, dir := range places {
		require.NoError(t, volume.Write(vfs.OS, dir))
	}
	require.NoError(t, d.Reset("a test"))
	_, _, err = d.Load()
	require.NoError(t, err)
	for _, dir := range places {
		requireVolume(t, dir)
	}
	moved, err := filepath.Glob(filepath.Join(d.quarantinePath(), "*", "*", "*"))
	require.NoError(t, err)
	require.NotEmpty(t, moved)
	_, err = wal.Scan(vfs.OS, filepath.Dir(moved[0]), nil)
	require.NoError(t, err, "the log is whole")
	require.Equal(t, filepath.Dir(moved[0]), filepath.Dir(moved[len(moved)-1]), "nothing else has moved")
	require.NoFileExists(t, filepath.Join(d.LogPath(), "MANIFEST"))
}
