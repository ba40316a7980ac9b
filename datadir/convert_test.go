package datadir

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/datadir/internal/legacy"
	"diskv/internal/release"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/replica"
	"diskv/tests/support/legacytest"
)

// oldSingle returns the recording of a single node. A torn record ends its log, in place of
// the preallocated zeros.
func oldSingle(t *testing.T, recording string) *legacytest.Recording {
	t.Helper()
	r := legacytest.Load(t, recording)
	tail := ""
	for _, name := range slices.Sorted(maps.Keys(r.Files)) {
		if strings.HasPrefix(name, "single/wal/0") {
			if content := r.Files[name]; strings.Trim(content, "\x00") != "" {
				tail = name
			} else {
				r.Files[name] = ""
			}
		}
	}
	disk := vfs.NewMem()
	require.NoError(t, r.Files.Write(disk, "."))
	id, _ := legacy.Identify(disk, "single")
	m, err := legacy.Read(disk, "single", id)
	require.NoError(t, err)
	require.True(t, m.Snapshot > 0 && m.Snapshot < m.Commit && m.Commit < m.Last && !m.Log.CleanClose)
	end := m.Log.Bytes
	for name, content := range r.Files {
		if strings.HasPrefix(name, "single/wal/0") && name != tail {
			end -= int64(len(content))
		}
	}
	r.Files[tail] = r.Files[tail][:end] + "\x50half"
	return r
}

// startSingle opens and loads the directory "single".
func startSingle(fsys vfs.FS) (*replica.Replica, error) {
	d, err := Open(Options{FS: fsys, Path: "single", Group: 1, Size: 1, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	defer func() { _ = d.Close() }()
	r, log, err := d.Load()
	if err != nil {
		return nil, err
	}
	return r, log.Close()
}

// requireConverted starts a single node, and requires all its data, and the old files in the
// quarantine.
func requireConverted(t *testing.T, disk vfs.FS, old *legacytest.Recording) {
	t.Helper()
	r, err := startSingle(disk)
	require.NoError(t, err)
	require.Equal(t, release.First, r.Level())
	old.Check(t, r.Machine())
	kept, err := vfs.ReadTree(disk, "single/quarantine/before-0.1-boot-1")
	require.NoError(t, err)
	for name, content := range old.Files {
		if name = strings.TrimPrefix(name, "single/"); name == "IDENTITY" || strings.HasPrefix(name, "wal/") || strings.HasPrefix(name, "snapshot/") {
			require.Contains(t, kept, name)
			require.True(t, kept[name] == content, name) //nolint:testifylint // a difference would print megabytes
		}
	}
	entries, err := disk.ReadDir("single")
	require.NoError(t, err)
	for _, e := range entries {
		require.NotContains(t, e.Name(), stagedInfix)
	}
}

func TestOldSingleNodeOpensWhole(t *testing.T) {
	old, disk := oldSingle(t, "single"), vfs.NewMem()
	require.NoError(t, old.Files.Write(disk, "."))
	requireConverted(t, disk, old)
	requireConverted(t, disk, old)
}

func TestOldSingleNodeSurvivesAPowerCutAtEveryStep(t *testing.T) {
	old, recorder := oldSingle(t, "small"), vfs.NewRecorder()
	require.NoError(t, old.Files.Write(recorder, "."))
	begin := recorder.Position()
	_, err := startSingle(recorder)
	require.NoError(t, err)
	rng, seen := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	for position, disk := range vfs.Replay(recorder.Recording()) {
		if position < begin {
			continue
		}
		for _, v := range disk.Variants(rng, 2) {
			after := disk.CrashClone(v)
			if state := outline(t, after, "single"); !seen[state] {
				seen[state] = true
				t.Logf("power cut %v after operation %d", v, position)
				requireConverted(t, after, old)
			}
		}
	}
	require.Greater(t, len(seen), 20)
}

// outline returns the names and sizes of the files below a directory.
func outline(t *testing.T, fsys vfs.FS, dir string) string {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	require.NoError(t, err)
	text := ""
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			text += path + "/" + outline(t, fsys, path)
			continue
		}
		info, err := fsys.Stat(path)
		require.NoError(t, err)
		text += fmt.Sprint(path, info.Size())
		if info.Size() < 64<<10 {
			content, err := vfs.ReadFile(fsys, path)
			require.NoError(t, err)
			text += string(content)
		}
	}
	return text
}

// The process ends at each change of a name or sync. Its unsynced work stays visible to the next
// start, after which the power fails.
func TestOldSingleNodeSurvivesAFailureAtEveryStep(t *testing.T) {
	old, original := oldSingle(t, "small"), vfs.NewMem()
	require.NoError(t, old.Files.Write(original, "."))
	for step := 0; ; step++ {
		disk, left := original.CrashClone(vfs.Variant{Kind: vfs.Kept}), step
		var mu sync.Mutex
		_, err := startSingle(vfs.Hook(func(op *vfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if op.Kind&(vfs.OpRename|vfs.OpSyncDir) != 0 {
				left--
			}
			if left < 0 {
				return syscall.EINTR // loses nothing, as the end of a process
			}
			return nil
		}).FS(disk))
		if err == nil {
			require.Greater(t, step, 20)
			return
		}
		_, err = startSingle(disk)
		require.NoError(t, err, "step %d", step)
		requireConverted(t, disk.CrashClone(vfs.Variant{Kind: vfs.Dropped}), old)
	}
}

func TestConversionOnAFullDiskLeavesTheOldFiles(t *testing.T) {
	old, disk := oldSingle(t, "small"), vfs.NewMem()
	require.NoError(t, old.Files.Write(disk, "."))
	disk.SetFree(1000)
	_, err := startSingle(disk)
	require.ErrorContains(t, err, "free some space on the disk")
	requireUnchanged(t, disk, old.Files)
	disk.SetFree(-1)
	requireConverted(t, disk, old)
}

func requireUnchanged(t *testing.T, disk vfs.FS, files vfs.Tree) {
	t.Helper()
	found, err := vfs.ReadTree(disk, ".")
	require.NoError(t, err)
	require.True(t, maps.Equal(files, found), "the files are now %v", slices.Sorted(maps.Keys(found)))
}

func TestDamagedOldSingleNodeStaysUnchanged(t *testing.T) {
	for _, part := range []string{"single/snapshot/0", "single/wal/0"} {
		old, disk := oldSingle(t, "small"), vfs.NewMem()
		for name, content := range old.Files {
			if strings.HasPrefix(name, part) && content != "" {
				old.Files[name] = content[:300] + "flip" + content[304:]
			}
		}
		require.NoError(t, old.Files.Write(disk, "."))
		_, err := startSingle(disk)
		require.ErrorIs(t, err, legacy.ErrDamaged)
		requireUnchanged(t, disk, old.Files)
	}
}

func TestOldMemberStaysUnchanged(t *testing.T) {
	for _, tt := range []struct {
		recording string
		o         Options
	}{
		{"plain", Options{Path: "plain-1", Group: 1, Index: 1, Size: 3}},
		{"plain", Options{Path: "plain-0", Group: 1, Size: 1}},
		{"sharded", Options{Path: "one-0", Group: 1, Size: 3, Service: paxos.ServiceSharded}},
		{"sharded", Options{Path: "master-0", Size: 3, Service: paxos.ServiceShardmaster}},
	} {
		files, disk := legacytest.Load(t, tt.recording).Files, vfs.NewMem()
		maps.DeleteFunc(files, func(name, _ string) bool { return !strings.HasPrefix(name, tt.o.Path+"/") })
		require.NoError(t, files.Write(disk, "."))
		tt.o.FS = disk
		_, err := Open(tt.o)
		require.ErrorContains(t, err, "give the directories of at least 2 to: diskvlog convert")
		require.NotContains(t, err.Error(), "damaged")
		requireUnchanged(t, disk, files)
	}
}

func TestEveryMajorityOfAnOldGroupHasTheAcknowledgedWrites(t *testing.T) {
	old := legacytest.Load(t, "plain")
	t.Chdir(t.TempDir())
	require.NoError(t, old.Files.Write(vfs.OS, "."))
	for _, dirs := range []string{"plain-0 plain-1", "plain-1 plain-0", "plain-0 plain-2", "plain-2 plain-1", "plain-0 plain-1 plain-2"} {
		s, err := OpenOldGroup(strings.Fields(dirs))
		require.NoError(t, err)
		require.Empty(t, s.Suspect)
		require.Positive(t, s.Undecided)
		old.Check(t, s.machine)
		s.Close()
	}
	requireUnchanged(t, vfs.OS, old.Files)
}
