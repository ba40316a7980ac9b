package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// logSize returns the approximate size of m's log on disk.
func (m *member) logSize() int64 {
	var n int64
	for _, rec := range m.log {
		n += recordCost(rec)
	}
	return n
}

// fill executes n commands of about 100 bytes on few keys.
func (g *rig) fill(n int) {
	g.t.Helper()
	for range n {
		g.set(fmt.Sprintf("set k%d %s%d", g.leader().machine().commands%4, strings.Repeat("v", 90), g.leader().machine().commands))
		g.run(10 * time.Millisecond)
	}
}

// When the log has outgrown the data, every member takes a snapshot and drops
// the covered log. The rest restores the same state.
func TestSnapshotWhenDue(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 4000, IdleTime: time.Hour})
	g.fill(200)
	g.run(100 * time.Millisecond)
	for _, m := range g.members {
		require.NotEmpty(t, m.snapshots)
		require.Len(t, m.snapshots, 1, "old ones are dropped")
		require.Less(t, m.logSize(), int64(12_000), "member %d", m.index)
		require.Greater(t, m.r.core.LogStart(), paxos.Slot(100))
		require.Equal(t, m.r.core.LogStart()-1, m.r.Status().Snapshot.Slot)
	}
	before := g.leader().machine().items
	for _, m := range g.members {
		m.crash()
	}
	g.startAll()
	g.run(2 * time.Second)
	g.requireConverged()
	require.Equal(t, before, g.leader().machine().items)
}

// An idle group takes a snapshot early if the log is not small compared to the
// data. It leaves a small log alone.
func TestSnapshotWhenIdle(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 40_000, IdleTime: time.Second})
	g.fill(3)
	g.run(3 * time.Second)
	require.Empty(t, g.members[1].snapshots, "not worth it")
	g.fill(80)
	require.Empty(t, g.members[1].snapshots, "not due, and busy")
	g.run(3 * time.Second)
	for _, m := range g.members {
		require.Len(t, m.snapshots, 1)
		require.Less(t, m.logSize(), int64(1000))
	}
	n := g.members[1].outputs
	slot := g.members[1].r.Status().Snapshot.Slot
	g.run(time.Minute)
	require.Equal(t, slot, g.members[1].r.Status().Snapshot.Slot, "once is enough")
	require.NotZero(t, n)
}

// An idle group measures its log by the size of the data.
func TestSnapshotWhenIdleOfManyBytes(t *testing.T) {
	g := formed(t, 3, Options{})
	for i := range 40 {
		g.set(fmt.Sprintf("set key%d %s", i, strings.Repeat("v", 1000)))
	}
	g.run(3 * time.Second)
	slot := g.leader().r.Status().Snapshot.Slot
	require.NotZero(t, slot, "by default too")
	g.fill(20) // some 4 KiB, below a quarter of the data
	g.run(3 * time.Second)
	require.Equal(t, slot, g.leader().r.Status().Snapshot.Slot, "not worth it")
	g.fill(60)
	g.run(3 * time.Second)
	require.Greater(t, g.leader().r.Status().Snapshot.Slot, slot)
	for _, m := range g.members {
		require.Less(t, m.logSize(), int64(1000))
	}
}

// The members do not all write at once. The leader is always the last.
func TestSnapshotStagger(t *testing.T) {
	for leading := range 7 {
		g := newRig(t, 7, Options{SnapshotMinBytes: 1 << 20})
		g.startAll()
		seen := map[int64]bool{}
		for i, m := range g.members {
			due := m.r.snapshots.dueAt(i == leading)
			require.GreaterOrEqual(t, due, int64(1<<20))
			require.Less(t, due, int64(2<<20))
			require.False(t, seen[due])
			seen[due] = true
		}
		for i, m := range g.members {
			if i != leading {
				require.Less(t, m.r.snapshots.dueAt(false), g.members[leading].r.snapshots.dueAt(true))
			}
		}
	}
}

// A full disk causes a warning and a later attempt. The member drops nothing.
func TestSnapshotFails(t *testing.T) {
	g := formed(t, 1, Options{SnapshotMinBytes: 2000, IdleTime: time.Hour})
	m := g.leader()
	m.failSaves = true
	g.fill(30)
	require.True(t, m.said("snapshot could not be written"))
	require.Empty(t, m.snapshots)
	require.Equal(t, paxos.Slot(1), m.r.core.LogStart())
	warnings := 0
	for _, e := range m.events {
		if e.Warn {
			warnings++
		}
	}
	require.Equal(t, 1, warnings, "not tried again at once")
	m.failSaves = false
	g.run(snapshotRetry + time.Second)
	require.Len(t, m.snapshots, 1, "the uncovered log still counts")
	require.Greater(t, m.r.core.LogStart(), paxos.Slot(1))
}

// laggard returns a group with an isolated follower. The logs of the others no
// longer hold the entries that it lacks.
func laggard(t *testing.T) (g *rig, lead, lagging *member) {
	t.Helper()
	g = formed(t, 3, Options{SnapshotMinBytes: 2000, WindowBytes: 1})
	g.fill(5)
	lagging = g.followers()[0]
	g.isolate(lagging)
	g.fill(60)
	lead = g.leader()
	require.Greater(t, lead.r.core.LogStart(), lagging.r.core.Last()+1)
	return g, lead, lagging
}

func TestTransfer(t *testing.T) {
	g, lead, lagging := laggard(t)
	g.heal()
	g.run(time.Second)
	require.True(t, lead.said("sending a snapshot"))
	require.True(t, lead.said("snapshot sent"))
	require.True(t, lagging.said("snapshot installed"))
	sent := 0
	for _, e := range lead.events {
		if e.Text == "sending a snapshot" {
			sent++
		}
	}
	require.Equal(t, 1, sent, "once")
	g.requireConverged()
	require.Less(t, lagging.logSize(), int64(6000), "the snapshot's slots are gone from its log too")

	// It now restores from the snapshot and its own log.
	state := lagging.machine().state()
	lagging.crash()
	lagging.start()
	g.requireConverged()
	require.Equal(t, state, lagging.machine().state())
}

// A receiver that crashes during the transfer asks only for the rest.
func TestTransferResumes(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 2000, WindowBytes: 1})
	lagging := g.followers()[0]
	g.isolate(lagging)
	big := strings.Repeat("x", 3<<20) // several chunks
	g.set("set big " + big)
	g.run(3 * time.Second)
	g.fill(20)
	g.run(3 * time.Second)
	lead := g.leader()
	require.Greater(t, lead.r.core.LogStart(), lagging.r.core.Last()+1)
	g.heal()
	var offsets []uint64
	chunks := 0
	g.filter = func(e paxos.Envelope) bool {
		if c, ok := e.Message.(paxos.SnapshotChunk); ok && len(c.Data) > 0 {
			offsets = append(offsets, c.Offset)
			chunks++
			return chunks != 3 // one chunk is lost
		}
		return true
	}
	for chunks < 3 {
		g.run(10 * time.Millisecond)
	}
	lagging.crash()
	g.run(200 * time.Millisecond)
	lagging.start()
	g.run(3 * time.Second)
	require.True(t, lagging.said("snapshot installed"))
	require.Equal(t, []uint64{0, chunkBytes, 2 * chunkBytes, 2 * chunkBytes, 3 * chunkBytes}, offsets, "only lost chunks are sent twice")
	g.filter = nil
	g.requireConverged()
}

// During a transfer the sender keeps the file and the log above its slot, even
// if it takes newer snapshots. This has a limit in time and in bytes.
func TestTransferPins(t *testing.T) {
	for _, bound := range []string{"time", "bytes"} {
		t.Run(bound, func(t *testing.T) {
			g, lead, lagging := laggard(t)
			g.filter = func(e paxos.Envelope) bool {
				ack, ok := e.Message.(paxos.SnapshotAck)
				return !ok || ack.Installed // the receiver never answers
			}
			g.heal()
			g.run(300 * time.Millisecond)
			pinned := lead.r.transfers.to[lagging.index]
			require.NotNil(t, pinned)
			slot := pinned.info.Slot
			g.fill(20)
			require.Contains(t, lead.snapshots, slot)
			require.Equal(t, slot+1, lead.r.core.LogStart())
			if bound == "time" {
				g.run(transferTimeout)
			} else {
				g.fill(120)
			}
			require.True(t, lead.said("transfer of a snapshot given up"))
			g.run(time.Second)
			g.fill(40)
			require.NotContains(t, lead.snapshots, slot)
			require.Greater(t, lead.r.core.LogStart(), slot+1)
			g.filter = nil
			g.run(5 * time.Second)
			g.requireConverged()
		})
	}
}

// A sender that cannot read its file reports that, and offers the newest
// snapshot again. A sender that loses the leadership stops.
func TestTransferOfLostFile(t *testing.T) {
	g, lead, lagging := laggard(t)
	lead.slowTasks = true
	g.heal()
	g.run(300 * time.Millisecond)
	require.NotEmpty(t, lead.tasks)
	lead.tasks = nil
	task := SnapshotReadTask{For: lagging.index, Slot: lead.r.transfers.to[lagging.index].info.Slot}
	lead.r.SnapshotRead(task, nil, errDiskFull)
	lead.carryOut()
	require.True(t, lead.said("snapshot could not be read"))
	lead.slowTasks = false
	g.run(3 * time.Second)
	require.True(t, lagging.said("snapshot installed"))
	g.requireConverged()

	lead.r.SnapshotRead(task, nil, nil) // late: the request is gone
	require.Empty(t, lead.r.Output().Messages)
}

// The next leader offers a snapshot of its own.
func TestTransferEndsWithLeadership(t *testing.T) {
	g, lead, lagging := laggard(t)
	g.filter = func(e paxos.Envelope) bool { _, chunk := e.Message.(paxos.SnapshotChunk); return !chunk }
	g.heal()
	g.run(300 * time.Millisecond)
	require.NotNil(t, lead.r.transfers.to[lagging.index])
	g.isolate(lead)
	g.run(2 * time.Second)
	require.Nil(t, lead.r.transfers.to[lagging.index])
	g.heal()
	g.filter = nil
	g.run(2 * time.Second)
	g.requireConverged()
}

// A receiver takes its own snapshots again after the sender has abandoned the
// transfer.
func TestAbandonedTransfer(t *testing.T) {
	g, lead, lagging := laggard(t)
	g.heal()
	g.filter = func(e paxos.Envelope) bool {
		c, ok := e.Message.(paxos.SnapshotChunk)
		return !ok || len(c.Data) == 0
	}
	g.run(300 * time.Millisecond)
	require.NotNil(t, lagging.r.download.incoming)
	lead.r.endTransfers(paxos.Only(lagging.index))
	lead.r.transfers.to[lagging.index] = nil
	g.filter = func(e paxos.Envelope) bool { _, chunk := e.Message.(paxos.SnapshotChunk); return !chunk }
	g.run(transferTimeout - time.Second)
	require.NotNil(t, lagging.r.download.incoming)
	g.run(2 * time.Second)
	require.Nil(t, lagging.r.download.incoming)
}

// A member never uses a received snapshot that differs from the offered one.
func TestBadSnapshot(t *testing.T) {
	tests := []struct {
		name  string
		write func(b *member, in *incoming)
		said  string
	}{
		{"could not be written", func(b *member, _ *incoming) { b.r.SnapshotWritten(0, nil, errDiskFull) }, "snapshot could not be received"},
		{"of another slot", func(b *member, in *incoming) {
			h := SnapshotHeader{Slot: in.info.Slot + 1, State: paxos.AppendHardState(nil, paxos.HardState{})}
			b.r.SnapshotVerified(h)
		}, "not the one that was offered"},
		{"of a damaged state", func(b *member, in *incoming) {
			h := SnapshotHeader{Slot: in.info.Slot, State: []byte{1}}
			b.r.SnapshotVerified(h)
		}, "received snapshot has no valid state"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			g, _, lagging := laggard(t)
			lagging.slowTasks = true
			g.heal()
			g.run(300 * time.Millisecond)
			in := lagging.r.download.incoming
			require.True(t, in != nil && in.busy)
			state := lagging.machine().state()
			lagging.tasks = nil
			tt.write(lagging, in)
			lagging.carryOut()
			require.True(t, lagging.said(tt.said))
			require.Equal(t, state, lagging.machine().state())
			lagging.slowTasks = false
			g.run(3 * time.Second)
			g.requireConverged()
		})
	}
}

func TestLogCountsAgainAfterAFailedSnapshot(t *testing.T) {
	s := snapshots{opts: &Options{SnapshotMinBytes: 1000}, machine: new(resolve(newTestMachine())), out: new(outbox)}
	s.appended(Record{Kind: RecordEntry, Slot: 1, Payload: make([]byte, 2000)})
	s.applied(1)
	require.True(t, s.urgent(false))
	for _, seconds := range []time.Duration{1, 2, 4, 8, 10, 10} {
		s.begin(&SnapshotTask{Header: SnapshotHeader{Slot: 1}})
		require.False(t, s.urgent(false))
		s.saved(0, SnapshotInfo{}, errDiskFull)
		require.True(t, s.urgent(false))
		require.False(t, s.mayBegin(seconds*time.Second-1, 1))
		require.True(t, s.mayBegin(seconds*time.Second, 1))
	}
}

func TestTransferContinuesAtTheReceiversOffset(t *testing.T) {
	leader, follower := &outbox{self: new(Identity)}, &outbox{self: &Identity{Index: 1}}
	ts, d, info := transfers{out: leader}, download{out: follower}, SnapshotInfo{Slot: 5, Size: 100}
	ts.start(0, paxos.Ballot{}, 1, info, 0)
	require.Equal(t, info.Slot, ts.lowestSlot(9))
	d.onChunk(0, 0, leader.take().Messages[0].Message.(paxos.SnapshotChunk), true)
	require.Equal(t, &SnapshotWriteTask{Snapshot: info}, follower.take().SnapshotWrite)
	require.Nil(t, d.written(0, 0, 60, false, nil))
	require.False(t, ts.onAck(0, 1, follower.take().Messages[0].Message.(paxos.SnapshotAck)))
	require.Equal(t, []SnapshotReadTask{{For: 1, Slot: 5, Offset: 60, Limit: chunkBytes}}, leader.SnapshotReads)
	require.Zero(t, ts.tick(transferTimeout-1, paxos.Ballot{}, 0, 5))
	require.Equal(t, paxos.Only(1), ts.tick(transferTimeout, paxos.Ballot{}, 0, 0))
	require.Equal(t, paxos.Only(1), ts.tick(0, paxos.Ballot{}, 1, 0), "it pins too much of the log")
	require.Equal(t, paxos.Only(1), ts.tick(0, paxos.Ballot{}, 0, 6), "it pins files on a crowded disk")
}

func TestATransferThatBeginsAgainMakesNoProgress(t *testing.T) {
	ts, info := transfers{out: &outbox{self: new(Identity)}}, SnapshotInfo{Slot: 5, Size: 100 << 20}
	ts.start(0, paxos.Ballot{}, 1, info, 0)
	for now := time.Duration(0); now < transferTimeout; now += time.Second {
		ts.onAck(now, 1, paxos.SnapshotAck{Slot: info.Slot})
	}
	require.Equal(t, paxos.Only(1), ts.tick(transferTimeout, paxos.Ballot{}, 0, 0))
}
