package server_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/sys/vfs"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestLowDiskRefusesGrowingWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var free atomic.Int64
		free.Store(1 << 20)
		g := startGroup(t, 1, func(o *server.Options) {
			o.MinFreeBytes = 1000
			o.FS = freeSpace{vfs.OS, func() (int64, error) {
				if f := free.Load(); f >= 0 {
					return f, nil
				}
				return 0, errors.New("cannot be known")
			}}
		})
		c := g.dial(0)
		require.Equal(t, "OK", c.do("MSET {k}a 1 {k}b 2"))
		session := strings.Trim(c.do("DISKV.SESSION"), `"`)

		free.Store(999)
		refusal := "-MISCONF the disk of " + g.opts[0].Dir + " has less than 1000 bytes free (--min-free-bytes): writes that need more are refused until space is free"
		require.Eventually(t, func() bool { return c.do("SET k v") == refusal }, patience, 10*time.Millisecond)
		for line, want := range map[string]string{
			"INCR {k}a":     refusal,
			"APPEND {k}a x": refusal,
			"DISKV.ONCE {k}a " + session + " 1 INCR {k}a": refusal,
			"GET {k}a":       `"1"`,
			"MGET {k}a {k}b": `["1" "2"]`,
			"SET k":          "-ERR wrong number of arguments for 'set' command",
		} {
			require.Equal(t, want, c.do(line), line)
		}
		require.Equal(t, "1", c.do("DEL {k}b"))
		require.Equal(t, "1", c.do("DISKV.ONCE {k}a "+session+" 1 DEL {k}a"))
		require.Equal(t, "0", c.do("EXISTS {k}a {k}b"))
		require.Contains(t, c.text("INFO persistence"), "disk_low:1\r\n")
		g.awaitLog(0, "disk space is low")

		free.Store(1000)
		require.Eventually(t, func() bool { return c.do("SET k v") == "OK" }, patience, 10*time.Millisecond, "writes resume by themselves")
		g.awaitLog(0, "disk space is sufficient again")
		free.Store(-1)
		require.Eventually(t, func() bool { return strings.Contains(g.logs[0].String(), "cannot be known") }, patience, 10*time.Millisecond)
		require.Equal(t, "OK", c.do("SET k w"), "what is not known stops nothing")
	})
}

// The node ends, because a restart would not find later writes. It must not write to
// another directory in the same place.
func TestRemovedDirectoryStopsTheNode(t *testing.T) {
	t.Parallel()
	for what, take := range map[string]func(dir string) error{
		"removed": func(dir string) error {
			err := os.RemoveAll(dir)
			for errors.Is(err, syscall.ENOTEMPTY) { // the node has created a file meanwhile
				err = os.RemoveAll(dir)
			}
			return err
		},
		"moved": func(dir string) error { return os.Rename(dir, dir+"-old") },
		"replaced": func(dir string) error {
			if err := os.Rename(dir, dir+"-old"); err != nil {
				return err
			}
			return os.CopyFS(dir, os.DirFS(dir+"-old"))
		},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startGroup(t, 1)
				dir := g.opts[0].Dir
				require.Equal(t, "OK", g.dial(0).do("SET k v"))
				require.Eventually(t, func() bool { // the log has prepared its second segment, and rests
					manifest, err := os.ReadFile(filepath.Join(dir, "wal", "MANIFEST"))
					return err == nil && manifest[32] == 2
				}, patience, time.Millisecond)
				require.NoError(t, take(dir))
				var before map[string]string
				if what == "replaced" {
					before = golden.Tree(t, dir)
				}
				require.Eventually(t, func() bool { return strings.Contains(g.logs[0].String(), "stopping at once") }, patience, 10*time.Millisecond)
				require.ErrorContains(t, g.halt(0), "was moved or removed while this process used it")
				if what == "replaced" {
					require.Equal(t, before, golden.Tree(t, dir), "what is there now is another's")
				} else {
					require.NoDirExists(t, dir)
				}
			})
		})
	}
}

// Two of three members have enough disk space, so one of them takes over the leadership, and no write fails.
func TestLeaderWithLowDiskTransfersLeadership(t *testing.T) {
	t.Parallel()
	for name, free := range map[string]int64{"low": 99 << 20, "nearly full": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { testHandover(t, free) })
		})
	}
}

func testHandover(t *testing.T, free int64) {
	t.Helper()
	low := make([]atomic.Bool, 3)
	g := steadyGroup(t, 3, forwarding, func(o *server.Options) {
		o.MinFreeBytes = 100 << 20
		small := &low[o.Index]
		o.FS = freeSpace{vfs.OS, func() (int64, error) {
			if small.Load() {
				return free, nil
			}
			return 1 << 40, nil
		}}
	})
	first := g.leader()
	time.Sleep(2 * time.Second) // for the reports of all members
	var writers sync.WaitGroup
	for i := range g.nodes {
		c := g.served(i)
		writers.Go(func() {
			for n := 1; n <= 100; n++ {
				assert.Equal(t, strconv.Itoa(n), c.do(fmt.Sprint("INCR ", i)), "member %d", i)
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
	low[first].Store(true)
	writers.Wait()
	require.NotEqual(t, first, g.leader())
}

func TestALowFollowerStopsGrowthAsSoonAsItIsNeeded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const free, value = 1 << 20, 10_000
		var low atomic.Int64
		low.Store(-1)
		g := startGroup(t, 3, forwarding, func(o *server.Options) {
			o.MinFreeBytes = 2 * free
			member := int64(o.Index)
			o.FS = freeSpace{vfs.OS, func() (int64, error) {
				if low.Load() == member {
					return free, nil
				}
				return 1 << 40, nil
			}}
		})
		leader := g.leader()
		c := g.served(leader)
		low.Store(int64(leader+1) % 3)
		time.Sleep(3 * time.Second) // for its report
		g.stop((leader + 2) % 3)
		written := 0
		for ; written < free; written += value {
			if strings.HasPrefix(c.args("SET", "k", strings.Repeat("v", value)), "-MISCONF") {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		require.True(t, written < free || bubble.Real, "the follower's disk is full")
		require.Eventually(t, func() bool { return !strings.HasPrefix(c.do("DEL k"), "-") }, patience, 10*time.Millisecond)
	})
}

func TestAFollowerThatALowDiskHoldsBackPublishesBeforeItsProxiesLeave(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		low := make([]atomic.Bool, 3)
		g := steadyGroup(t, 3, forwarding, func(o *server.Options) {
			o.MinFreeBytes = 100 << 20
			small := &low[o.Index]
			o.FS = freeSpace{vfs.OS, func() (int64, error) {
				if small.Load() {
					return 1 << 20, nil
				}
				return 1 << 40, nil
			}}
		})
		follower := (g.leader() + 1) % 3
		c := g.served(follower)
		low[follower].Store(true)
		time.Sleep(5 * time.Second) // for its report
		require.Equal(t, "OK", c.do("SET k v"))
		start := time.Now()
		require.Equal(t, "0", c.do("PUBLISH news hello"))
		require.True(t, time.Since(start) < time.Second/2 || bubble.Real, "it has waited for a write that it does not get")
	})
}

// freeSpace is a file system that reports another free space.
type freeSpace struct {
	vfs.FS
	free func() (int64, error)
}

func (f freeSpace) FreeBytes(string) (int64, error) { return f.free() }

// A large reserve takes many seconds to write.
func TestLowDiskDoesNotWaitForTheReserve(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		slow := vfs.Hook(func(op *vfs.Op) error {
			if op.Kind != vfs.OpCreate || filepath.Base(op.Path) != "RESERVE" {
				return nil
			}
			<-t.Context().Done()
			return t.Context().Err()
		})
		g := steadyGroup(t, 1, func(o *server.Options) {
			o.MinFreeBytes = 1 << 30
			o.FS = freeSpace{slow.FS(vfs.OS), func() (int64, error) { return 1 << 29, nil }}
		})
		g.awaitLog(0, "disk space is low")
		require.Contains(t, g.dial(0).do("SET k v"), "-MISCONF ")
	})
}
