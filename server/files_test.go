package server_test

import (
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/server/internal/guard"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
	"diskv/wal"
)

// filledKeys is the number of keys in a filledGroup.
const filledKeys = 12

// filledGroup starts a group whose members have a snapshot, closed segments and an open one, which all stay.
func filledGroup(t *testing.T, size int, changes ...func(*server.Options)) *group {
	t.Helper()
	g := startGroup(t, size, append(changes, func(o *server.Options) {
		o.SegmentBytes, o.Replica.IdleTime, o.Replica.SnapshotMinBytes = 2<<10, time.Hour, 1<<40
	})...)
	c := g.dialLeader()
	require.Equal(t, "OK", c.do("SET saved v"))
	for i := range size {
		saver := g.dial(i)
		require.Eventually(t, func() bool { // an entry that is not applied yet keeps its segment
			saved := saver.do("SAVE") == "OK"
			report, err := wal.Scan(vfs.OS, filepath.Join(g.opts[i].Dir, "wal"), nil)
			return saved && err == nil && report.Data == 0
		}, patience, 20*time.Millisecond, "the log has dropped all that the snapshot covers")
	}
	for i := range filledKeys - 1 {
		require.Equal(t, "OK", c.do(fmt.Sprint("SET k", i, " ", strings.Repeat("v", 900))))
	}
	g.AwaitEven()
	for i := range size {
		g.awaitManifest(i)
	}
	return g
}

// awaitManifest waits until MANIFEST names a prepared segment. Before that, the log would
// overwrite a test's damage to that file.
func (g *group) awaitManifest(i int) {
	g.t.Helper()
	const newestAt = 32 // see docs/dev/format.md
	dir := filepath.Join(g.opts[i].Dir, "wal")
	require.Eventually(g.t, inproc.BackOff(func() bool {
		report, err := wal.Scan(vfs.OS, dir, nil)
		manifest, _ := os.ReadFile(filepath.Join(dir, "MANIFEST"))
		return err == nil && binary.LittleEndian.Uint64(manifest[newestAt:]) > report.LastSegment
	}), patience, 5*time.Millisecond)
}

// segment returns the file of the open segment plus a distance, or "".
func (g *group) segment(i, distance int) string {
	dir := filepath.Join(g.opts[i].Dir, "wal")
	report, _ := wal.Scan(vfs.OS, dir, nil)
	path := fmt.Sprintf("%s/%020d/%020d", dir, int(report.LastSegment)+distance, 1)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// file returns the path of a kind of file, or the last match of a pattern.
func (g *group) file(i int, kind string) string {
	g.t.Helper()
	if distance, ok := map[string]int{"closed segment": -1, "open segment": 0, "prepared segment": 1}[kind]; ok {
		return g.segment(i, distance)
	}
	paths, _ := filepath.Glob(filepath.Join(g.opts[i].Dir, kind))
	require.NotEmpty(g.t, paths, kind)
	return paths[len(paths)-1]
}

func (g *group) files(i int) *guard.Status {
	s, _ := g.nodes[i].Status()
	return &s.Files
}

func (g *group) awaitRepair(i int) {
	g.t.Helper()
	g.awaitLog(i, "the remains of the damaged files are in quarantine")
}

// requireSurvives crashes all members, and requires that each comes back from its own disk.
func (g *group) requireSurvives(keys int) {
	g.t.Helper()
	for _, n := range g.nodes {
		if n != nil {
			n.Crash()
		}
	}
	for i := range g.nodes {
		_ = g.halt(i)
		g.start(i)
		require.NotContains(g.t, g.logs[i].String(), "lost its disk")
	}
	g.awaitReady()
	require.Equal(g.t, fmt.Sprint(keys), g.dialLeader().do("DBSIZE"))
}

func shortenFile(path string) error { return os.Truncate(path, 20) }

// replaceFile puts another file of the same size in the place of one.
func replaceFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	other := filepath.Join(filepath.Dir(path), ".other")
	return vfs.Replace(vfs.OS, other, path, vfs.Content([]byte(strings.Repeat("x", int(info.Size())))))
}

// rotFile flips a bit as a disk would, without a new date.
func rotFile(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	at := len(strings.TrimRight(string(content), "\x00")) / 2
	if _, err := f.WriteAt([]byte{content[at] ^ 1}, int64(at)); err != nil {
		return err
	}
	return os.Chtimes(path, time.Time{}, info.ModTime())
}

var neededFiles = []string{"open segment", "closed segment", "wal/MANIFEST", "snapshot/*.snap", "IDENTITY"}

func TestRunningNodeRepairsItsFiles(t *testing.T) {
	t.Parallel()
	run := func(how, kind string, damage func(string) error) {
		t.Run(how+" "+kind, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := filledGroup(t, 1)
				require.NoError(t, damage(g.file(0, kind)))
				due := time.Now().Add(time.Second)
				if kind == "closed segment" {
					due = time.Now().Add(time.Minute)
				}
				g.awaitRepair(0)
				if !bubble.Real {
					require.LessOrEqual(t, g.files(0).FoundAt, due)
				}
				require.Equal(t, "OK", g.dial(0).do("SET later v"))
				require.EqualValues(t, 1, g.files(0).Findings)
				g.requireSurvives(filledKeys + 1)
			})
		})
	}
	for _, kind := range neededFiles {
		run("deleted", kind, os.Remove)
		run("shortened", kind, shortenFile)
		run("replaced", kind, replaceFile)
	}
	run("older copy of", "closed segment", func(path string) error {
		content, _ := os.ReadFile(path)
		clear(content[500:]) // as preallocated
		return os.WriteFile(path, content, 0o600)
	})
	for _, kind := range []string{"prepared segment", "wal", "snapshot"} {
		run("deleted", kind, func(path string) error { return os.Rename(path, filepath.Join(t.TempDir(), "gone")) })
	}
}

func TestScrubFindsAFlippedBit(t *testing.T) {
	t.Parallel()
	for _, kind := range neededFiles {
		bubble.Run(t, kind, func(t *testing.T) {
			g := filledGroup(t, 1)
			path := g.file(0, kind)
			require.NoError(t, rotFile(path))
			require.Regexp(t, `^\d+$`, g.dial(0).do("DISKV.SCRUB"))
			g.awaitRepair(0)
			require.Contains(t, g.files(0).Finding, path)
			kept, err := vfs.ReadTree(vfs.OS, g.file(0, "quarantine/damaged-*"))
			require.NoError(t, err)
			maps.DeleteFunc(kept, func(_, content string) bool { return content == "" })
			require.Len(t, kept, 2, "only the damaged file and WHY")
			g.file(0, "quarantine/damaged-*"+strings.TrimPrefix(path, g.opts[0].Dir))
			_, metrics := g.get(0, "/metrics")
			require.Contains(t, metrics, "diskv_file_repairs_total 1\n")
			g.requireSurvives(filledKeys)
		})
	}
}

func TestCleanStopRepairsFirst(t *testing.T) {
	t.Parallel()
	for _, kind := range neededFiles {
		bubble.Run(t, kind, func(t *testing.T) {
			g := filledGroup(t, 1)
			require.NoError(t, os.Remove(g.file(0, kind)))
			g.stop(0)
			g.requireSurvives(filledKeys)
		})
	}
}

// Later writes give a shortened segment its length again, and make the log fail in a deleted directory.
func TestAllMembersRepairAtOnceUnderWrites(t *testing.T) {
	t.Parallel()
	for kind, damage := range map[string]func(string) error{
		"open segment":    shortenFile,
		"snapshot/*.snap": os.Remove,
		"wal":             func(path string) error { return os.Rename(path, path+".gone") },
	} {
		bubble.Run(t, kind, func(t *testing.T) {
			g := filledGroup(t, 3)
			for i := range g.nodes {
				require.NoError(t, damage(g.file(i, kind)))
			}
			c, keys := g.dialLeader(), filledKeys
			require.Eventually(t, func() bool {
				keys++
				c.eventually(fmt.Sprint("SET later", keys, " v"), "OK", true)
				return min(g.files(0).Repairs, g.files(1).Repairs, g.files(2).Repairs) > 0
			}, patience, 20*time.Millisecond)
			g.requireSurvives(keys)
		})
	}
}

func TestSaveVerifiesAnUnchangedSnapshot(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(string) error{"flipped": rotFile, "deleted": os.Remove} {
		bubble.Run(t, name, func(t *testing.T) {
			g := filledGroup(t, 1)
			require.Equal(t, "OK", g.dial(0).do("SAVE"))
			require.NoError(t, damage(g.file(0, "snapshot/*.snap")))
			require.Equal(t, "OK", g.dial(0).do("SAVE"))
			g.requireSurvives(filledKeys)
		})
	}
}

// A member that needs the snapshot would otherwise fail to receive it until the next regular scrub.
func TestFailedTransferStartsAScrub(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := filledGroup(t, 1, growable)
		require.NoError(t, rotFile(g.file(0, "snapshot/*.snap")))
		g.Join()
		require.EqualValues(t, 1, g.files(0).Repairs)
	})
}

// fullWhile is the option of a disk that takes no new file while full is set.
func fullWhile(full *atomic.Bool) func(*server.Options) {
	return func(o *server.Options) {
		o.FS = vfs.Hook(func(op *vfs.Op) error {
			if op.Kind&(vfs.OpCreate|vfs.OpMkdir) != 0 && full.Load() {
				return syscall.ENOSPC
			}
			return nil
		}).FS(vfs.OS)
	}
}

func TestNodeStaysUpWhileItsRepairFails(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var full atomic.Bool
		g := filledGroup(t, 1, fullWhile(&full))
		full.Store(true)
		require.NoError(t, shortenFile(g.file(0, "open segment")))
		g.awaitLog(0, "do not stop it")
		c := g.dial(0)
		require.Equal(t, `"v"`, c.do("GET saved"))
		require.Contains(t, c.do("SAVE"), "no space left on device")

		full.Store(false)
		g.awaitRepair(0)
		require.Equal(t, "OK", c.do("SET later v"))
		g.requireSurvives(filledKeys + 1)
	})
}

// Without the seal, the start would take the shortened segment for a torn end.
func TestStopWithoutARepairLeavesADetectedLoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var full atomic.Bool
		g := filledGroup(t, 1, fullWhile(&full))
		full.Store(true)
		require.NoError(t, os.Truncate(g.file(0, "open segment"), 500))
		require.ErrorContains(t, g.halt(0), "stops with damaged files")
		full.Store(false)
		require.ErrorContains(t, g.tryStart(0), "log damaged")
	})
}

func TestLostPeersFileCostsNoSnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := filledGroup(t, 2)
		peers, snapshot := filepath.Join(g.opts[0].Dir, "PEERS"), g.file(0, "snapshot/*.snap")
		require.Eventually(t, func() bool {
			_ = os.Remove(peers) // the member may also write it for its own reasons
			return g.files(0).Repairs > 0
		}, patience, 300*time.Millisecond)
		require.Equal(t, snapshot, g.file(0, "snapshot/*.snap"))
		g.stop(0)
		require.FileExists(t, peers)
	})
}

func TestScrubFindsAdditionsThatWouldEndAStart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := filledGroup(t, 1)
		c, dir := g.dial(0), g.opts[0].Dir
		require.NoError(t, os.CopyFS(dir+"/copy", os.DirFS(filepath.Dir(g.file(0, "closed segment")))))
		require.NoError(t, os.Rename(dir+"/copy", dir+"/wal/00000000000000000099"))
		c.do("DISKV.SCRUB")
		g.awaitRepair(0)

		require.Eventually(t, func() bool {
			f, err := os.OpenFile(g.file(0, "open segment"), os.O_APPEND|os.O_WRONLY, 0)
			if err == nil {
				_, _ = f.WriteString("the output of some script")
				_ = f.Close()
			}
			return g.files(0).Repairs > 1
		}, patience, 400*time.Millisecond)

		stray := dir + "/snapshot/00000000000000009999.snap"
		require.Equal(t, "OK", c.do("SAVE"))
		require.NoError(t, os.WriteFile(stray, nil, 0o600))
		require.Contains(t, c.do("SAVE"), stray)
	})
}

// The new log cannot prepare its second segment, perhaps before the member has taken it.
func TestFailureOfTheNewLogEndsTheNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var repairing atomic.Bool
		var segments atomic.Int32
		g := filledGroup(t, 1, func(o *server.Options) {
			o.FS = vfs.Hook(func(op *vfs.Op) error {
				if op.Kind == vfs.OpMkdir && strings.HasPrefix(op.Path, o.Dir+"/wal/") && repairing.Load() && segments.Add(1) == 2 {
					return syscall.ENOSPC
				}
				return nil
			}).FS(vfs.OS)
		})
		repairing.Store(true)
		require.NoError(t, os.Remove(g.file(0, "IDENTITY")))
		require.ErrorIs(t, g.AwaitEnd(0), syscall.ENOSPC)
		g.requireSurvives(filledKeys)
	})
}

func TestHungCheckDelaysNoWrite(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var hangs, hung atomic.Bool
		g := filledGroup(t, 1, func(o *server.Options) {
			o.FS = vfs.Hook(func(op *vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.HasSuffix(op.Path, "MANIFEST") && hangs.Load() {
					hung.Store(true)
					<-t.Context().Done()
				}
				return nil
			}).FS(vfs.OS)
		})
		hangs.Store(true)
		require.Eventually(t, hung.Load, patience, 10*time.Millisecond)
		c := g.dial(0)
		for range 20 { // several segments
			require.Equal(t, "OK", c.do("SET k "+strings.Repeat("v", 900)))
		}
	})
}

func TestForeignFileIsNoDamage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := filledGroup(t, 1)
		segment := g.file(0, "closed segment")
		require.NoError(t, os.WriteFile(segment+".bak", []byte("a copy"), 0o600))
		g.requireSurvives(filledKeys)
		g.awaitLog(0, segment+".bak")
		require.Equal(t, "OK", g.dial(0).do("SAVE"))
		require.Eventually(t, inproc.BackOff(func() bool {
			_, err := os.Stat(segment)
			return err != nil
		}), patience, time.Millisecond, "the snapshot drops the segment")
		require.NoError(t, os.Remove(g.file(0, "IDENTITY")))
		g.awaitRepair(0)
		g.requireSurvives(filledKeys)
		require.FileExists(t, segment+".bak")
	})
}

func TestStrayFileStopsAStartAndChangesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := filledGroup(t, 3)
		g.stop(0)
		segment := g.file(0, "open segment")
		for _, stray := range []string{segment + ".START", segment + ".END", segment[:len(segment)-1] + "7"} {
			require.NoError(t, os.WriteFile(stray, nil, 0o600))
			before, _ := vfs.ReadTree(vfs.OS, g.opts[0].Dir)
			err := g.tryStart(0)
			require.ErrorIs(t, err, wal.ErrStray)
			require.ErrorContains(t, err, stray)
			after, _ := vfs.ReadTree(vfs.OS, g.opts[0].Dir)
			require.Equal(t, before, after)
			require.NoError(t, os.Remove(stray))
		}
		g.requireSurvives(filledKeys)
	})
}
