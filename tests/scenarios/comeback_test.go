//go:build e2e

package scenarios

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/tests/support/process"
)

// The members of a group with values on disk crash and lose their disks in turn, under writes. The disks have the size that
// docs/sizing.md asks for. With -scenarios.memory the data has ten times that limit.
func TestMembersComeBack(t *testing.T) {
	t.Parallel()
	g := startOnDocumentedDisks(t)
	w := &rewriter{group: g, random: newRandom(t), acknowledged: make([]int, largeKeys()), tried: make([]int, largeKeys())}
	w.fill(t)
	stop := w.start(t)

	for _, m := range g.Members {
		requireWithinLimit(t, m)
		m.Kill()
		w.await(t, largeKeys()/25)
		comeBack(t, g, m, "the return after a crash")
		if *memoryMiB != 0 { // a smaller group has little room for a log
			require.NotContains(t, m.Output(), "snapshot installed", "a short absence costs no copy")
		}
	}
	for _, m := range g.Members {
		requireWithinLimit(t, m)
		require.NoError(t, m.LoseDisk())
		comeBack(t, g, m, "the return with an empty disk")
	}
	away, err := g.Leader(patiently(t))
	require.NoError(t, err)
	requireWithinLimit(t, away)
	away.Kill()
	w.await(t, largeKeys()*3/5) // such a disk has room for half as much log as data
	comeBack(t, g, away, "the return after the log is gone")

	stop()
	require.NoError(t, g.Converged(t.Context()))
	for _, m := range g.Members {
		w.requireAcknowledged(t, m)
		requireWithinLimit(t, m)
	}
}

func startOnDocumentedDisks(t *testing.T) *process.Group {
	t.Helper()
	const leastFree = 16 << 20
	memory := int64(max(*memoryMiB, 64)) << 20
	size := largeKeys()*largeBytes*3/2 + 3*int(sizing.Room(memory, release.Current)) + leastFree
	g := process.StartGroup(t, process.Options{
		Size: 3, StoreArgs: []string{"--forward"},
		Args: []string{
			"--max-memory", fmt.Sprint(memory), "--min-free-bytes", fmt.Sprint(leastFree), "--snapshot-min-bytes", fmt.Sprint(min(largeKeys()*largeBytes/12, 8<<20)),
		},
		Prepare: func(m *process.Member) error {
			if disk := smallDisk(t, size); disk != "" {
				m.Dir = filepath.Join(disk, "data")
			} else {
				t.Log("a file system may not be mounted here: the disk has no limit")
			}
			return nil
		},
	})
	turnValuesOn(t, g)
	return g
}

// comeBack starts a member, and waits until it votes and has the slots of this moment.
func comeBack(t *testing.T, g *process.Group, m *process.Member, event string) {
	t.Helper()
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	goal := int(fieldOf(t, leader, "slot_applied"))
	require.NoError(t, m.Start())
	awaitInfo(t, m, event, func(info map[string]string) bool {
		return info["ready"] == "1" && numberIn(info, "slot_applied") >= goal
	})
	require.NoError(t, m.Ready(patiently(t)))
}

// rewriter overwrites random keys with their next versions, at any member that runs.
type rewriter struct {
	group  *process.Group
	random *rand.Rand

	acknowledged, tried []int // the version of each key
	written             atomic.Int64
	full                atomic.Pointer[error] // a member has refused a write for lack of space
}

// Large values make much data cheap.
const largeBytes, rewriteDepth = 32 << 10, 16

// largeKeys returns the number of keys: ten times -scenarios.memory, or a few MiB.
func largeKeys() int { return max(10*(*memoryMiB<<20)/largeBytes, 200) }

func versionedValue(key, version int) string {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(key)<<32|uint64(version))
	random := make([]byte, largeBytes)
	_, _ = rand.NewChaCha8(seed).Read(random)
	return strconv.Itoa(version) + ":" + string(random)
}

// write sends one pipeline.
func (w *rewriter) write(c *process.Conn, keys []int) error {
	var out []byte
	versions := make([]int, len(keys))
	for i, key := range keys {
		w.tried[key]++
		versions[i] = w.tried[key]
		out = resp.AppendArray(out, 3)
		for _, word := range []string{"SET", strconv.Itoa(key), versionedValue(key, versions[i])} {
			out = resp.AppendBulkString(out, word)
		}
	}
	if err := c.SendRaw(string(out), len(keys)); err != nil {
		return err
	}
	for i, key := range keys {
		reply, err := c.Receive()
		if err == nil {
			err = reply.Err()
		}
		if err != nil {
			return err
		}
		w.acknowledged[key] = versions[i]
		w.written.Add(1)
	}
	return nil
}

func (w *rewriter) fill(t *testing.T) {
	t.Helper()
	defer timed(t, "the first writes")()
	c, all := dial(t, w.group.Members[0]), make([]int, largeKeys())
	for key := range all {
		all[key] = key
	}
	for part := range slices.Chunk(all, rewriteDepth) {
		require.NoError(t, w.write(c, part))
	}
}

func (w *rewriter) start(t *testing.T) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for process.Sleep(ctx, 20*time.Millisecond) {
			err := w.writeAt(ctx, w.group.Members[w.random.IntN(len(w.group.Members))])
			if err != nil && strings.HasPrefix(err.Error(), "MISCONF") {
				w.full.Store(&err)
			}
		}
	}()
	return func() {
		cancel()
		<-ended
		w.requireSpace(t)
	}
}

// writeAt writes at one member until that fails.
func (w *rewriter) writeAt(ctx context.Context, m *process.Member) error {
	if _, err := m.Get("/readyz"); err != nil {
		return err
	}
	c, err := m.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	keys := make([]int, rewriteDepth)
	for err == nil && process.Sleep(ctx, 10*time.Millisecond) {
		for i := range keys {
			keys[i] = w.random.IntN(len(w.tried))
		}
		err = w.write(c, keys)
	}
	return err
}

func (w *rewriter) requireSpace(t *testing.T) {
	t.Helper()
	if err := w.full.Load(); err != nil {
		t.Fatalf("a disk of the documented size is not enough: %v", *err)
	}
}

// await waits for more acknowledged writes.
func (w *rewriter) await(t *testing.T, writes int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), bulkPatience)
	defer cancel()
	for goal := w.written.Load() + int64(writes); w.written.Load() < goal; {
		w.requireSpace(t)
		require.True(t, process.Sleep(ctx, 20*time.Millisecond), "the group takes no writes")
	}
}

// requireAcknowledged reads all keys of a member.
func (w *rewriter) requireAcknowledged(t *testing.T, m *process.Member) {
	t.Helper()
	c := dial(t, m)
	for key := range largeKeys() {
		reply, err := c.Do("GET", strconv.Itoa(key))
		require.NoError(t, err)
		head, _, _ := strings.Cut(string(reply.Str), ":")
		version, _ := strconv.Atoi(head)
		require.GreaterOrEqual(t, version, w.acknowledged[key], "key %d at %s", key, m.Name)
		require.LessOrEqual(t, version, w.tried[key], "key %d at %s", key, m.Name)
		require.Zero(t, strings.Compare(versionedValue(key, version), string(reply.Str)), "key %d at %s has wrong bytes", key, m.Name)
	}
}
