package server_test

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/process"
)

// errUnclean is EUCLEAN.
const errUnclean = syscall.Errno(117)

// failReads gives a stopped member a disk that cannot read some paths, until the result is set.
func (g *group) failReads(i int, err error, bad func(path string) bool) (over *atomic.Bool) {
	over = new(atomic.Bool)
	g.opts[i].FS = vfs.Hook(func(op *vfs.Op) error {
		if op.Kind == vfs.OpRead && !over.Load() && bad(op.Path) {
			return err
		}
		return nil
	}).FS(vfs.OS)
	return over
}

// presentFiles selects the files that a member has now, and that match a pattern. A bad sector moves with its file.
func (g *group) presentFiles(i int, pattern string) func(path string) bool {
	paths, _ := filepath.Glob(filepath.Join(g.opts[i].Dir, pattern))
	require.NotEmpty(g.t, paths)
	var all []os.FileInfo
	for _, path := range paths {
		f, err := os.Open(path) // keeps the inode from being used again
		require.NoError(g.t, err)
		g.t.Cleanup(func() { _ = f.Close() })
		info, err := f.Stat()
		require.NoError(g.t, err)
		all = append(all, info)
	}
	return func(path string) bool {
		now, err := os.Stat(path)
		for _, info := range all {
			if err == nil && os.SameFile(info, now) {
				return true
			}
		}
		return false
	}
}

// requireValues waits until a member votes in an epoch, and serves all values of a coldGroup, the edited ones with
// a suffix. It only uses the member's address, because the member may have opened its directory again.
func (g *group) requireValues(i int, epoch int, edited ...int) {
	g.t.Helper()
	require.EventuallyWithT(g.t, func(t *assert.CollectT) {
		c, err := process.Dial(g.opts[i].Listen)
		require.NoError(t, err)
		defer c.Close()
		text := func(args ...string) string {
			v, err := c.Do(args...)
			require.NoError(t, err)
			return string(v.Str)
		}
		for key := range coldKeys {
			want := coldValue(key)
			if slices.Contains(edited, key) {
				want += "+"
			}
			require.Equal(t, want, text("GET", fmt.Sprint("k", key)))
		}
		info := text("INFO", "diskv")
		require.Contains(t, info, "phase:member\r\n")
		require.Contains(t, info, fmt.Sprintf("epoch:%d\r\n", epoch))
		require.Contains(t, info, "values_damaged_files:0\r\n")
		require.NotContains(t, info, "values_lost_keys")
	}, patience, 200*time.Millisecond)
}

// editAndStop leaves edits of cold values in the logs of a stopped group. The script does not declare its key.
func (g *group) editAndStop() {
	g.AwaitEven()
	for i := range g.nodes {
		g.Do(i, "SAVE") // or else the edits may make a snapshot due, which covers them
	}
	c := g.dialLeader()
	require.Equal(g.t, fmt.Sprint(len(coldValue(1))+1), c.do("APPEND k1 +"))
	require.NoError(g.t, c.Send("EVAL", "return redis.call('APPEND', 'k2', '+')", "0"))
	require.Equal(g.t, fmt.Sprint(len(coldValue(2))+1), c.receive())
	require.Equal(g.t, "OK", c.do("SET hot w")) // its record has the commit index of the edits
	g.AwaitEven()
	for i := range g.nodes {
		g.stop(i)
	}
}

func (g *group) startEach() {
	for i := range g.nodes {
		g.start(i)
	}
}

var badFiles = map[string]string{
	"log": "wal/*/*1", "snapshot": "snapshot/*.snap", "values": "snapshot/*" + valueSuffix,
	"identity": "IDENTITY", "manifest": "wal/MANIFEST",
}

func TestMemberRecoversFromABadSector(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		kind        string
		err         error
		size, epoch int
	}{
		{"log", syscall.EIO, 3, 1},
		{"log", syscall.EIO, 2, 1},
		{"snapshot", syscall.EBADMSG, 3, 1},
		{"identity", syscall.EIO, 3, 1},
		{"identity", syscall.EIO, 2, 1},
		{"manifest", syscall.EIO, 3, 1},
		{"values", syscall.EIO, 3, 0},
		{"values", errUnclean, 3, 0},
	} {
		bubble.Test(t, func(t *testing.T) {
			g, _ := coldGroup(t, tt.size)
			member := g.follower()
			g.stop(member)
			g.failReads(member, tt.err, g.presentFiles(member, badFiles[tt.kind]))
			g.start(member)
			g.requireValues(member, tt.epoch)
		})
	}
}

func TestBadSectorInPeersCostsNoDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := coldGroup(t, 3)
		member := g.follower()
		g.stop(member)
		g.failReads(member, syscall.EIO, g.presentFiles(member, "PEERS"))
		g.start(member)
		g.requireValues(member, 0)
		g.awaitLog(member, "a file that the member can do without")
	})
}

func TestUnreadableIdentityChangesNoFileWhileTheGroupNeedsIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := coldGroup(t, 3)
		leader, member := g.leader(), g.follower()
		other := 3 - leader - member
		g.stop(member)
		g.stop(other)
		before := filesBelow(t, g.opts[member].Dir)
		g.failReads(member, syscall.EIO, g.presentFiles(member, "IDENTITY"))
		g.start(member)
		time.Sleep(15 * time.Second)
		require.Equal(t, before, filesBelow(t, g.opts[member].Dir))

		g.start(other)
		g.requireValues(member, 1)
	})
}

// filesBelow returns the checksums of all files in a directory, by their paths.
func filesBelow(t *testing.T, dir string) map[string]uint32 {
	t.Helper()
	sums := map[string]uint32{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		sums[path] = crc32.ChecksumIEEE(content)
		return err
	}))
	return sums
}

func TestOutageOfAllDisksAtTheStartLosesNothing(t *testing.T) {
	t.Parallel()
	for kind, pattern := range badFiles {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g, _ := coldGroup(t, 3)
				g.editAndStop()
				var over []*atomic.Bool
				for i := range g.nodes {
					over = append(over, g.failReads(i, syscall.EIO, g.presentFiles(i, pattern)))
				}
				g.startEach()
				time.Sleep(10 * time.Second)
				over[0].Store(true) // one member is no quorum
				time.Sleep(10 * time.Second)
				over[1].Store(true)
				over[2].Store(true)
				for i := range g.nodes {
					g.requireValues(i, 0, 1, 2)
				}
			})
		})
	}
}

// The leader has the value in memory, so it gets ahead of the followers, which drop their states.
func TestOutageOfAllRunningMembersLosesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := coldGroup(t, 3)
		var over []*atomic.Bool
		for i := range g.nodes {
			g.stop(i)
			over = append(over, g.failReads(i, syscall.EIO, func(path string) bool { return !strings.Contains(path, "IDENTITY") }))
			over[i].Store(true)
		}
		g.startEach()
		g.awaitReady()
		time.Sleep(time.Second)
		c := g.dial(g.leader())
		require.Equal(t, coldValue(1), c.text("GET k1"))
		for i := range over {
			over[i].Store(false)
		}
		require.Equal(t, fmt.Sprint(len(coldValue(1))+1), c.do("APPEND k1 +"))
		time.Sleep(10 * time.Second)
		for i := range over {
			over[i].Store(true)
		}
		for i := range g.nodes {
			g.requireValues(i, 0, 1)
		}
	})
}

func TestReplayStopsAtADamagedValueOfSeveralMembers(t *testing.T) {
	t.Parallel()
	// The keys whose values rot at each member. In the second case, only the first member still has what the last ones need.
	for _, rotten := range [][]int{{0, 1, 2}, {1, 2, 2}} {
		bubble.Test(t, func(t *testing.T) {
			g, _ := coldGroup(t, 3)
			g.editAndStop()
			for i, key := range rotten {
				if key != 0 {
					g.rotValue(i, key)
				}
			}
			g.startEach()
			for i, key := range rotten {
				if key != 0 {
					g.awaitLog(i, "the replay needs a damaged value")
				}
				g.requireValues(i, 0, 1, 2)
			}
		})
	}
}

func TestIndexNeedsADamagedValueAtEachMember(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			g, _ := coldGroup(t, size)
			c := g.dialLeader()
			require.Equal(t, "OK", c.do("FT.CREATE docs ON JSON PREFIX 1 doc SCHEMA $.text AS text TEXT $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"))
			for i := range 3 {
				require.Equal(t, "OK", c.args("JSON.SET", fmt.Sprint("doc", i), "$", fmt.Sprintf(`{"v":[%d],"text":"%s word"}`, i, coldValue(100+i))))
			}
			// A member may have just taken a snapshot whose spill has missed the last document. A further slot lets SAVE spill again.
			time.Sleep(time.Second)
			require.Equal(t, "OK", c.do("SET hot w"))
			g.AwaitEven()
			for i := range size {
				g.Do(i, "SAVE")
			}
			for i := range size {
				g.stop(i)
				g.rotValue(i, 100+i)
			}
			if size == 1 {
				require.ErrorContains(t, g.tryStart(0), "diskvlog repair")
				return
			}
			g.start(0)
			time.Sleep(time.Minute) // nobody can give it the value so far
			require.Contains(t, g.Do(0, "INFO", "everything"), "phase:member")
			g.start(1)
			g.start(2)
			for i := range size {
				g.awaitLog(i, "a search index needs a damaged value")
				g.requireValues(i, 0)
				require.Regexp(t, "doc0.*doc1.*doc2", g.dial(i).do("FT.SEARCH docs word NOCONTENT"))
			}
		})
	}
}

func TestSingleNodeOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := coldGroup(t, 1)
		g.stop(0)
		over := g.failReads(0, syscall.EIO, func(path string) bool { return strings.HasSuffix(path, valueSuffix) })
		over.Store(true)
		g.start(0)
		g.awaitReady()
		c := g.dial(0)
		c.Timeout = time.Minute
		over.Store(false)
		require.Contains(t, c.do("GET k1"), "-IOERR")
		require.NoError(t, c.Send("EVAL", "return redis.call('APPEND', 'k2', '+')", "0"))
		time.Sleep(10 * time.Second)
		require.Empty(t, g.valueStatus(0).LostKeys)
		over.Store(true)
		g.requireValues(0, 0, 2)
	})
}

func TestSingleNodeKeepsAnUnreadableLog(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := coldGroup(t, 1)
		g.stop(0)
		segment := g.segment(0, 0)
		before, _ := os.ReadFile(segment)
		over := g.failReads(0, syscall.EIO, g.presentFiles(0, badFiles["log"]))
		require.ErrorContains(t, g.tryStart(0), "diskvlog repair")
		after, _ := os.ReadFile(segment)
		require.True(t, bytes.Equal(before, after))

		time.AfterFunc(100*time.Millisecond, func() { over.Store(true) })
		g.start(0)
		g.requireValues(0, 0)
	})
}

func TestReadOnlyDiskDoesNotBlameTheOwner(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 1)
		g.stop(0)
		o := g.opts[0]
		o.FS = vfs.Hook(func(op *vfs.Op) error {
			if op.Kind == vfs.OpCreate {
				return syscall.EROFS
			}
			return nil
		}).FS(vfs.OS)
		_, err := server.Open(o)
		require.ErrorContains(t, err, "mounted read-only")
		require.NotContains(t, err.Error(), "owner")
	})
}
