//go:build e2e

package scenarios

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
	"diskv/wal"
)

func TestLeaderIsKilledUnderLoad(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	const clients = 32
	l := workload.StartTest(t, process.Client(t, g.Public), clients)
	var outages []time.Duration
	var elections []int
	for range *kills {
		l.AwaitWrites(200)
		leader := leaderOf(t, g)
		before, killed := ballotRound(t, leader), time.Now()
		leader.Kill()
		l.AwaitWrites(clients + 1) // more than the old leader may have answered
		outages = append(outages, time.Since(killed))
		elections = append(elections, ballotRound(t, leaderOf(t, g))-before)
		l.AwaitWrites(100)
		restart(t, leader)
	}
	finish(t, g, l)
	slices.Sort(outages)
	t.Logf("%d kills, %d writes: another leader serves after %v (median; shortest %v, longest %v)",
		*kills, l.Writes(), round(outages[len(outages)/2]), round(outages[0]), round(outages[len(outages)-1]))
	slices.Sort(elections)
	require.LessOrEqual(t, elections[len(elections)/2], 3, "elections for each failover: %v", elections)
}

// ballotRound returns the round of a member's ballot, which each election raises.
func ballotRound(t *testing.T, m *process.Member) (n int) {
	t.Helper()
	info, err := m.Info()
	require.NoError(t, err)
	_, err = fmt.Sscanf(info["ballot"], "%d.", &n)
	require.NoError(t, err)
	return n
}

func round(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

func TestKillsWhileSnapshotsAreTaken(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "--snapshot-min-bytes", "4096")
	l := startLoad(t, g)
	for i := range 6 {
		l.AwaitWrites(150)
		m := g.Members[i%len(g.Members)]
		restart(t, m)
	}
	finish(t, g, l)
	for _, m := range g.Members {
		info, err := m.Info()
		require.NoError(t, err)
		require.NotEqual(t, "0", info["snapshot_slot"], "member %d has taken a snapshot", m.Index)
	}
	// After a restart, only the snapshots and the logs count.
	restartAll(t, g)
	require.NoError(t, g.Converged(patiently(t)))
	l.Verify()
}

// All members are killed at once, and most have a partial write at the end of
// their log. All restart, and no disk counts as lost.
func TestAllAreKilledAtOnceUnderLoad(t *testing.T) {
	t.Parallel()
	// The tail of a log after its last complete frame. It begins with the
	// length of the next frame.
	frame := func(length int, content []byte) []byte {
		return append(binary.AppendUvarint(nil, uint64(length)), content...)
	}
	var (
		lengthOnly   = frame(3000, nil)
		sectorMissed = frame(4000, append(make([]byte, 1536), bytes.Repeat([]byte{0xa5}, 2464)...))
		headMissed   = frame(3000, append([]byte("\xf7dkv"), make([]byte, 2000)...))
	)
	tails := [][]byte{nil, lengthOnly, sectorMissed, headMissed}
	g := newGroup(t)
	l := startLoad(t, g)
	for round := range len(tails) {
		l.AwaitWrites(200)
		require.NoError(t, g.Ready(patiently(t)), "each has cut the previous tail")
		g.Kill()
		for i, m := range g.Members {
			appendToLog(t, m, tails[(round+i)%len(tails)])
		}
		require.NoError(t, g.Start())
		l.AwaitWrites(1)
	}
	finish(t, g, l)
	for _, m := range g.Members {
		require.Contains(t, m.Output(), "torn end of the log cut")
	}
	requireNoLostDisk(t, g)
}

// appendToLog writes bytes after the last record of a member's log.
func appendToLog(t *testing.T, m *process.Member, tail []byte) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(m.Dir, "wal", "*", "*"))
	require.NoError(t, err)
	slices.Sort(files)
	for _, name := range slices.Backward(files) {
		segment, err := wal.ScanSegment(name, func(wal.Record, int64) error { return nil })
		if errors.Is(err, io.EOF) {
			continue // a preallocated segment after the end of the log
		}
		require.NoError(t, err)
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		require.NoError(t, err)
		_, err = f.WriteAt(tail, segment.Bytes)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		return
	}
	require.FailNow(t, "the log is empty", "%v", files)
}

func TestLaggingFollowerGetsASnapshot(t *testing.T) {
	t.Parallel()
	g := newGroup(t, "--snapshot-min-bytes", "65536")
	away := followerOf(t, g)
	away.Kill()
	// More than a leader keeps of its log, on disk and in memory, so the member
	// needs a snapshot.
	k := newClerk(t, g.Public)
	for i := range 40 {
		require.NoError(t, k.put("large", strconv.Itoa(i)+strings.Repeat("x", 1<<20)))
	}
	require.NoError(t, away.Start())
	require.NoError(t, g.Converged(patiently(t)))
	require.Contains(t, away.Output(), "snapshot installed")

	// Its state is complete: the group works with this member in a majority of
	// two.
	leader := leaderOf(t, g)
	for _, m := range g.Members {
		if m != leader && m != away {
			m.Kill()
		}
	}
	status, err := leader.Stop(patiently(t))
	require.NoError(t, err)
	require.Zero(t, status)
	require.NoError(t, g.Start())
	k.mustHold(t, "large", "39"+strings.Repeat("x", 1<<20))
}

// After the leader's death, the followers still regard it as the leader for
// about a second. They must not report ready during that time.
func TestReadyMemberHasALiveLeader(t *testing.T) {
	t.Parallel()
	g := newGroup(t)
	leader := leaderOf(t, g)
	leader.Kill()
	for _, m := range g.Members {
		if m == leader {
			continue
		}
		require.NoError(t, m.Ready(patiently(t)))
		info, err := m.Info()
		require.NoError(t, err)
		require.NotEqual(t, strconv.Itoa(leader.Index), info["leader"])
	}
}
