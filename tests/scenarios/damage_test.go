//go:build e2e

package scenarios

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/snapshot"
	"diskv/tests/support/process"
)

// flipByte changes one bit in the middle of the written part of a file.
func flipByte(t *testing.T, name string) {
	t.Helper()
	b, err := os.ReadFile(name)
	require.NoError(t, err)
	b[writtenOf(b)/2] ^= 0x40
	require.NoError(t, os.WriteFile(name, b, 0o600))
}

// newestSegment returns the last log segment with data. Earlier ones may be dropped already.
func newestSegment(t *testing.T, m *process.Member) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(m.Dir, "wal", "*", "*"))
	require.NoError(t, err)
	slices.Sort(files)
	for _, name := range slices.Backward(files) {
		b, err := os.ReadFile(name)
		require.NoError(t, err)
		if writtenOf(b) > 0 {
			return name
		}
	}
	require.FailNow(t, "the log is empty", "%v", files)
	return ""
}

// needsItsFiles reports whether a stopped member depends on its newest snapshot and its
// newest segment. Just after a snapshot it does not: the older files still exist, or the
// segment has hardly any records.
func needsItsFiles(t *testing.T, m *process.Member) bool {
	t.Helper()
	slots, err := snapshot.List(vfs.OS, filepath.Join(m.Dir, "snapshot"))
	require.NoError(t, err)
	segment, err := os.ReadFile(newestSegment(t, m))
	require.NoError(t, err)
	_, err = os.Stat(filepath.Join(m.Dir, "wal", fmt.Sprintf("%020d", 1)))
	return len(slots) == 1 && errors.Is(err, os.ErrNotExist) && writtenOf(segment) > 4<<10
}

// writtenOf returns the length of the written part of a file. Segments are
// preallocated with zeros.
func writtenOf(b []byte) int { return len(bytes.TrimRight(b, "\x00")) }

func newestSnapshot(t *testing.T, m *process.Member) string {
	t.Helper()
	dir := filepath.Join(m.Dir, "snapshot")
	slots, err := snapshot.List(vfs.OS, dir)
	require.NoError(t, err)
	require.NotEmpty(t, slots)
	return snapshot.Path(dir, slots[len(slots)-1])
}

func TestMemberWithDamagedFilesIsReadmitted(t *testing.T) {
	t.Parallel()
	identity := func(m *process.Member) string { return filepath.Join(m.Dir, "IDENTITY") }
	g := process.StartGroup(t, process.Options{BootstrapOnce: true, Args: []string{"--snapshot-min-bytes", "32768"}})
	l := startLoad(t, g)
	for i, c := range []struct {
		name   string
		damage func(t *testing.T, m *process.Member)
		reason string   // in the WHY file
		kept   []string // names in the quarantine directory
	}{
		{
			name:   "a byte of the log",
			damage: func(t *testing.T, m *process.Member) { t.Helper(); flipByte(t, newestSegment(t, m)) },
			reason: filepath.Join("wal", "0"), kept: []string{"wal", "snapshot"},
		},
		{
			name:   "a segment of the log",
			damage: func(t *testing.T, m *process.Member) { t.Helper(); require.NoError(t, os.Remove(newestSegment(t, m))) },
			reason: "wal", kept: []string{"wal", "snapshot"},
		},
		{
			name:   "a byte of the snapshot",
			damage: func(t *testing.T, m *process.Member) { t.Helper(); flipByte(t, newestSnapshot(t, m)) },
			reason: ".snap", kept: []string{"wal", "snapshot"},
		},
		{
			name:   "the newest snapshot",
			damage: func(t *testing.T, m *process.Member) { t.Helper(); require.NoError(t, os.Remove(newestSnapshot(t, m))) },
			reason: "a snapshot is missing", kept: []string{"wal"},
		},
		{
			name:   "a byte of IDENTITY",
			damage: func(t *testing.T, m *process.Member) { t.Helper(); flipByte(t, identity(m)) },
			reason: "IDENTITY is damaged", kept: []string{"IDENTITY", "wal", "snapshot"},
		},
		{
			name:   "IDENTITY",
			damage: func(t *testing.T, m *process.Member) { t.Helper(); require.NoError(t, os.Remove(identity(m))) },
			reason: "IDENTITY is missing", kept: []string{"wal", "snapshot"},
		},
	} {
		t.Log("damage:", c.name)
		m := g.Members[i%len(g.Members)]
		// The snapshot covers slots that the log no longer has.
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			require.Positive(c, fieldOf(c, m, "snapshot_slot"))
			require.Greater(c, fieldOf(c, m, "slot_log_start"), uint64(1))
		}, patience, 10*time.Millisecond)
		before := fieldOf(t, m, "epoch")
		for m.Kill(); !needsItsFiles(t, m); m.Kill() {
			restart(t, m)
			l.AwaitWrites(100)
		}
		c.damage(t, m)
		require.NoError(t, m.Start())
		require.NoError(t, m.Readmitted(t.Context(), before))
		requireQuarantine(t, m, c.reason, c.kept)
		l.AwaitWrites(50)
		// The quarantined files do not affect the next start.
		restart(t, m)
		require.NoError(t, os.RemoveAll(filepath.Join(m.Dir, "quarantine")), "an operator may remove it")
	}
	finish(t, g, l)
	restartAll(t, g)
	l.Verify()
}

// requireQuarantine checks that a member has quarantined all of the files and
// recorded the reason.
func requireQuarantine(t *testing.T, m *process.Member, reason string, kept []string) {
	t.Helper()
	dirs, err := filepath.Glob(filepath.Join(m.Dir, "quarantine", "lost-*"))
	require.NoError(t, err)
	require.NotEmpty(t, dirs)
	var found, notes []string
	for _, d := range dirs {
		why, err := os.ReadFile(filepath.Join(d, "WHY"))
		require.NoError(t, err)
		notes = append(notes, string(why))
		entries, err := os.ReadDir(d)
		require.NoError(t, err)
		for _, e := range entries {
			found = append(found, e.Name())
		}
	}
	require.Subset(t, found, kept)
	for _, note := range notes {
		require.Contains(t, note, reason)
	}
	require.Contains(t, m.Output(), "this member has lost its disk")
}
