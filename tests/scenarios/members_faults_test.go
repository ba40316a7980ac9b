//go:build e2e

package scenarios

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// startJoiner starts a machine that asks only one member for its place.
func startJoiner(t *testing.T, g *process.Group, through, dead *process.Member) *process.Member {
	t.Helper()
	m, err := g.NewJoiner(dead)
	require.NoError(t, err)
	m.Join[1] = through.Public
	require.NoError(t, m.Start())
	return m
}

// One machine asks an isolated leader for a place, and another one the majority. Later a leader is
// removed while it is isolated.
func TestChangesDuringPartitions(t *testing.T) {
	extra(t)
	g, op, load := startChangeable(t, process.Options{Network: process.Proxies})
	isolate := func(m *process.Member, cut bool) {
		t.Helper()
		c := process.Condition{Cut: cut}
		require.NoError(t, g.SetLinks([]int{m.Index}, c, c))
	}
	leader := leaderOf(t, g)
	isolate(leader, true)
	late := startJoiner(t, g, leader, nil)
	require.NoError(t, g.Enlist(t.Context(), startJoiner(t, g, others(g, leader)[0], nil)))
	load.AwaitWrites(100)
	isolate(leader, false)
	require.NoError(t, g.Enlist(t.Context(), late))
	op.awaitVoters(5)

	leader = leaderOf(t, g)
	isolate(leader, true)
	op.insist("member remove %d", leader.Index)
	g.Forget(leader)
	load.AwaitWrites(100)
	isolate(leader, false)
	require.NoError(t, leader.Retired(t.Context()))
	op.awaitVoters(4)
	finish(t, g, load)
}

// The connections of a machine without power stay open, and its last message is recent.
func TestFollowerIsReplacedRightAfterItsDeath(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	leader := leaderOf(t, g)
	dead := others(g, leader)[0]
	require.NoError(t, newClerk(t, g.Public).put("key", "value"))
	require.NoError(t, g.Converged(t.Context()))
	require.NoError(t, dead.Pause())
	m := startJoiner(t, g, leader, dead)
	g.Succeed(dead, m)
	require.NoError(t, m.Counted(t.Context()))
	requireOwnValues(t, m, "value", "key")
	require.NoError(t, dead.Resume())
	require.NoError(t, dead.Retired(t.Context()))
}

// The leader wakes up with reads and writes in its sockets, after all members have changed.
func TestPausedLeaderIsReplaced(t *testing.T) {
	extra(t)
	g, op, load := startChangeable(t, process.Options{})
	require.NoError(t, newClerk(t, g.Public).put("key", "old"))
	paused := leaderOf(t, g)
	founders, reader, writer := others(g, paused), dial(t, paused), dial(t, paused)
	require.NoError(t, paused.Pause())
	m := startJoiner(t, g, founders[0], paused)
	g.Succeed(paused, m)
	require.NoError(t, m.Counted(t.Context()))
	op.replace(founders[0])
	k := newClerk(t, g.Public)
	require.NoError(t, k.put("key", "new"))

	require.NoError(t, reader.Send("GET", "key"))
	require.NoError(t, writer.Send("SET", "late", "written"))
	require.NoError(t, paused.Resume())
	if v, err := reader.Receive(); err == nil && v.Err() == nil {
		require.Equal(t, "new", string(v.Str))
	}
	if v, err := writer.Receive(); err == nil && v.Err() == nil {
		k.mustHold(t, "late", "written")
	}
	require.NoError(t, paused.Retired(t.Context()))
	op.awaitVoters(3)
	finish(t, g, load)
}

// A member joins and the leader leaves while a script runs. Every member executes it once.
func TestChangesWithinALongCommand(t *testing.T) {
	extra(t)
	reserveProcessor(t)
	g := newGroup(t)
	op, leader := newOperator(t, g, ""), leaderOf(t, g)
	c := dial(t, others(g, leader)[0])
	for i, change := range []func(){func() { op.add(1) }, func() { op.remove(leader) }} {
		require.NoError(t, c.Send("EVAL", longScript, "2", "first", "second", strconv.Itoa(*spins)))
		require.Eventually(t, func() bool {
			long, _ := leader.Number("long_command")
			return long == 1
		}, patience, 5*time.Millisecond, "the leader runs the script")
		require.NoError(t, c.Send("INCR", "behind"))
		change()
		requireInt(t, c, int64(i+1))
		requireInt(t, c, int64(i+1))
		require.NoError(t, g.Converged(t.Context()))
	}
	op.awaitVoters(3)
	for _, m := range g.Members {
		requireOwnValues(t, m, "2", "first", "second", "behind")
	}
}

// restoreCopy kills a member, and starts it with a copy of its directory.
func restoreCopy(t *testing.T, m *process.Member, copied string) {
	t.Helper()
	require.NoError(t, m.LoseDisk())
	require.NoError(t, os.CopyFS(m.Dir, os.DirFS(copied)))
	require.NoError(t, m.Start())
}

// takeCopy copies the directory of a member between two of its starts.
func takeCopy(t *testing.T, m *process.Member) string {
	t.Helper()
	copied := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, m.CopyDisk(copied))
	restart(t, m)
	return copied
}

// Both copies know only the founders. One belongs to a member, and the other to a removed one.
func TestOldCopiesFromBeforeTheChanges(t *testing.T) {
	extra(t)
	g, op, load := startChangeable(t, process.Options{})
	stays, leaves, third := g.Members[0], g.Members[1], g.Members[2]
	staysCopy, leavesCopy := takeCopy(t, stays), takeCopy(t, leaves)
	awaitRemembered(t, g, stays)
	op.add(1)
	op.remove(leaves)
	load.AwaitWrites(100)

	restoreCopy(t, leaves, leavesCopy)
	require.NoError(t, leaves.Retired(t.Context()))
	restoreCopy(t, stays, staysCopy)
	require.NoError(t, stays.Readmitted(t.Context(), 0))
	require.Contains(t, stays.Output(), "it is an old copy")
	op.awaitVoters(3)
	third.Kill()
	load.AwaitWrites(100)
	restart(t, third)
	finish(t, g, load)
}

// The copy regards itself as a whole store, and leads at once.
func TestOldCopyOfTheSingleNode(t *testing.T) {
	extra(t)
	g := process.StartGroup(t, process.Options{Size: 1, Alone: true, Password: password})
	founder, op := g.Members[0], newOperator(t, g, password)
	op.do("set key alone")
	copied := takeCopy(t, founder)
	op.add(2)
	op.awaitVoters(3)
	op.do("set key shared")

	restoreCopy(t, founder, copied)
	require.NoError(t, founder.Readmitted(t.Context(), 0))
	require.Contains(t, founder.Output(), "it is an old copy")
	op.awaitVoters(3)
	require.NoError(t, g.Converged(t.Context()))
	for _, m := range g.Members {
		requireOwnValues(t, m, "shared", "key")
	}
}

// Every process dies at a random moment of a join or a removal, and the change still ends.
func TestAllAreKilledDuringChanges(t *testing.T) {
	extra(t)
	random := newRandom(t)
	g, op, load := startChangeable(t, process.Options{})
	crash := func(within time.Duration, more ...*process.Member) {
		t.Helper()
		process.Sleep(t.Context(), below(random, within))
		members := slices.Concat(more, g.Members)
		process.Kill(members...)
		startAll(t, members...)
	}
	for range *kills {
		m := startJoiner(t, g, g.Members[0], nil)
		crash(1500*time.Millisecond, m)
		require.NoError(t, g.Enlist(t.Context(), m))
		op.introduce(m)
		op.awaitVoters(4)

		time.Sleep(3 * time.Second) // the leader holds an earlier removal back, so the crash would miss it
		leaves := leaderOf(t, g)
		require.NoError(t, dial(t, leaves).Send("DISKV.MEMBERS", "REMOVE", strconv.Itoa(leaves.Index)))
		crash(50 * time.Millisecond)
		require.NoError(t, g.Remove(t.Context(), leaves))
		require.NoError(t, leaves.Retired(t.Context()))
		op.awaitVoters(3)
		load.AwaitWrites(50)
	}
	finish(t, g, load)
}
