package server_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/replica"
	"diskv/server"
	"diskv/snapshot"
	"diskv/tests/support/bubble"
)

// coldKeys is the number of keys in a coldGroup.
const coldKeys = 40

func coldValue(i int) string { return strings.Repeat(fmt.Sprintf("<%d>", i), 500) }

// coldGroup starts a group whose members have the values of k0, k1, ... only on disk. Each read of a value file takes
// the returned time of its member. A shorter time also ends the reads that are waiting.
func coldGroup(t *testing.T, size int) (*group, []atomic.Int64) {
	t.Helper()
	delays := make([]atomic.Int64, size)
	g := startGroup(t, size, func(o *server.Options) {
		delay := &delays[o.Index]
		o.Forward = true
		o.Replica.RequestTimeout = replica.DefaultRequestTimeout
		o.Replica.SnapshotMinBytes = 8 << 10
		o.FS = vfs.Hook(func(op *vfs.Op) error {
			if op.Kind == vfs.OpRead && strings.HasSuffix(op.Path, valueSuffix) {
				for begun := time.Now(); time.Since(begun) < time.Duration(delay.Load()); {
					time.Sleep(10 * time.Millisecond)
				}
			}
			return nil
		}).FS(vfs.OS)
	})
	c := g.dialLeader()
	require.Equal(t, "OK", c.do("CONFIG SET values-on-disk yes"))
	for i := range coldKeys {
		require.Equal(t, "OK", c.do(fmt.Sprint("SET k", i, " ", coldValue(i))))
	}
	require.Equal(t, "OK", c.do("SET hot v"))
	time.Sleep(time.Second) // for the snapshots of idle members
	for i := range size {
		g.stop(i)
	}
	for i := range size {
		g.start(i)
	}
	g.awaitReady()
	time.Sleep(time.Second)
	return g, delays
}

// heldRead is a delay that a test ends itself. A longer one would count as a hung disk.
const heldRead = replica.DefaultRequestTimeout - 500*time.Millisecond

const valueSuffix = ".values"

func (g *group) valueFiles(i int) []string {
	paths, _ := filepath.Glob(filepath.Join(g.opts[i].Dir, "snapshot", "*"+valueSuffix))
	return paths
}

func (g *group) valueStatus(i int) cold.Status {
	s, _ := g.nodes[i].Status()
	return s.Values
}

// rotValue changes a byte of a key's value under a running member, and returns its file.
func (g *group) rotValue(member, key int) string {
	g.t.Helper()
	for _, path := range g.valueFiles(member) {
		content, _ := os.ReadFile(path)
		if at := bytes.Index(content, []byte(coldValue(key))); at >= 0 {
			f, err := os.OpenFile(path, os.O_WRONLY, 0)
			require.NoError(g.t, err)
			_, err = f.WriteAt([]byte("x"), int64(at))
			require.NoError(g.t, err)
			require.NoError(g.t, f.Close())
			return path
		}
	}
	require.FailNow(g.t, "the value is in no file")
	return ""
}

// replaceSnapshots waits until a member has a new value, and has only a snapshot of that newer state.
func (g *group) replaceSnapshots(member int, key, value string) {
	assert.Eventually(g.t, func() bool { return g.Do(member, "GET", key) == value }, patience, 10*time.Millisecond)
	g.Do(member, "SAVE")
	assert.Eventually(g.t, func() bool {
		slots, _ := snapshot.List(vfs.OS, filepath.Join(g.opts[member].Dir, "snapshot"))
		return len(slots) == 1
	}, patience, 10*time.Millisecond)
}

func awaitRemoval(t *testing.T, path string) {
	t.Helper()
	require.Eventually(t, func() bool {
		_, err := os.Stat(path)
		return os.IsNotExist(err)
	}, patience, 100*time.Millisecond)
}

func TestSlowValueFilesDelayOnlyTheirReaders(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			g, delays := coldGroup(t, size)
			leader := g.leader()
			reader, writer, other := g.dial(leader), g.dial(leader), g.dial(leader)
			before := g.valueStatus(leader).ColdReads
			delays[leader].Store(int64(heldRead))
			require.NoError(t, reader.Send("GET", "k1"))
			require.NoError(t, writer.Send("APPEND", "k2", "+"))
			for range 10 {
				time.Sleep(100 * time.Millisecond)
				require.Equal(t, "v", other.text("GET hot"))
			}
			require.Equal(t, before, g.valueStatus(leader).ColdReads, "both are still waiting")
			delays[leader].Store(0)
			require.Equal(t, `"`+coldValue(1)+`"`, reader.receive())
			require.Equal(t, fmt.Sprint(len(coldValue(2))+1), writer.receive())
			require.Equal(t, leader, g.leader())

			require.Equal(t, "OK", other.do("CONFIG SET values-on-disk no"))
			for i := range size {
				require.Eventually(t, func() bool { return len(g.valueFiles(i)) == 0 }, patience, 100*time.Millisecond)
			}
			require.Equal(t, coldValue(3), other.text("GET k3"))
		})
	}
}

func TestHungValueFile(t *testing.T) {
	t.Parallel()
	for size, want := range map[int]string{1: "-CLUSTERDOWN", 3: coldValue(1)} {
		bubble.Test(t, func(t *testing.T) {
			g, delays := coldGroup(t, size)
			member := g.leader()
			c := g.dial(member)
			c.Timeout = time.Minute
			delays[member].Store(int64(30 * time.Second))
			require.Contains(t, c.do("GET k1"), want)
			require.True(t, g.valueStatus(member).Hung)
			require.Equal(t, "OK", c.do("SET hot new"))
			delays[member].Store(0)
			time.Sleep(30 * time.Second)
			require.Equal(t, coldValue(1), c.text("GET k1"))
		})
	}
}

func TestGroupRepairsDamagedValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, delays := coldGroup(t, 3)
		member := g.follower()
		c := g.dial(member)
		require.Equal(t, "1", c.do("RPUSH numbers 2"))
		for i, read := range []string{"GET k1", "SORT_RO numbers GET k*"} { // the second one runs on a view
			path := g.rotValue(member, i+1)
			require.Contains(t, c.do(read), coldValue(i+1))
			awaitRemoval(t, path)
		}
		require.GreaterOrEqual(t, g.valueStatus(member).Repaired, int64(2))

		// The others change the key, and replace their snapshots, before the leader has found its damage.
		time.Sleep(15 * time.Second) // they keep old snapshots for a while after a repair
		member = g.leader()
		c = g.dial(member)
		path := g.rotValue(member, 3)
		delays[member].Store(int64(heldRead))
		require.NoError(t, c.Send("APPEND", "k3", "+"))
		var saving sync.WaitGroup
		for _, peer := range []int{(member + 1) % 3, (member + 2) % 3} {
			saving.Go(func() { g.replaceSnapshots(peer, "k3", coldValue(3)+"+") })
		}
		saving.Wait()
		delays[member].Store(int64(time.Second))
		g.awaitLog(member, "loads the state from the leader")
		delays[member].Store(0)
		require.Equal(t, coldValue(3)+"+", g.dial(member).text("GET k3"))
		require.Equal(t, fmt.Sprint(len(coldValue(3))+1), c.receive())
		// The file stays if the new leader has one of the same id, whose sound bytes then replace it.
		require.Eventually(t, func() bool {
			content, err := os.ReadFile(path)
			return os.IsNotExist(err) || bytes.Contains(content, []byte(coldValue(3)))
		}, patience, 100*time.Millisecond)
		require.Zero(t, g.valueStatus(member).DamagedFiles)
		g.awaitReady()
		for i := 4; i < coldKeys; i++ {
			require.Equal(t, coldValue(i), c.text(fmt.Sprint("GET k", i)))
		}
	})
}

func TestSingleNodeNamesLostValues(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g, _ := coldGroup(t, 1)
		c := g.dial(0)
		path := g.rotValue(0, 1)
		g.rotValue(0, 2)
		replies := c.pipeline("INCR n", "APPEND k1 +", "INCR n", "GET k2", "GET k3")
		require.Contains(t, replies[1], `-IOERR not executed: the value of key "k1" is damaged`)
		require.Equal(t, "2", replies[2])
		require.Contains(t, replies[3], `-IOERR the value of key "k2" is damaged`)
		require.Contains(t, replies[4], coldValue(3))
		require.ElementsMatch(t, []string{"k1", "k2"}, g.valueStatus(0).LostKeys)

		require.Equal(t, []string{"1", "OK"}, c.pipeline("DEL k1", "SET k2 new"))
		awaitRemoval(t, path)
		require.Empty(t, g.valueStatus(0).LostKeys)

		g.rotValue(0, 4)
		require.NoError(t, c.Send("EVAL", "return redis.call('APPEND', 'k4', '+')", "0"))
		g.awaitLog(0, "stopping: a value on disk is lost")
		err := g.halt(0)
		require.ErrorContains(t, err, `key "k4"`)
		require.ErrorContains(t, err, "diskvlog repair")
	})
}
