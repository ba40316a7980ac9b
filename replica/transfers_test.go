package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/paxos"
	"diskv/replica/internal/transfer"
)

// laggard returns a group with an isolated follower. The logs of the others no
// longer hold the entries that it lacks. The leader is the only source.
func laggard(t *testing.T) (g *rig, lead, lagging *member) {
	t.Helper()
	g = formedAt(t, 3, release.Current)
	g.followers()[1].crowd()
	g.fill(5)
	lagging = g.followers()[0]
	g.isolate(lagging)
	g.fill(60)
	lead = g.leader()
	require.Greater(t, lead.r.core.LogStart(), lagging.r.core.Last()+1)
	return g, lead, lagging
}

// formedAt returns a group of a release that keeps little log.
func formedAt(t *testing.T, size int, level release.Level) *rig {
	t.Helper()
	g := newRig(t, size, Options{SnapshotMinBytes: 2000, WindowBytes: 1})
	for _, m := range g.members {
		m.level = level
	}
	g.startAll()
	g.run(2 * time.Second)
	return g
}

// crowd gives a member so little disk space that it offers no snapshot as a follower.
func (m *member) crowd() { m.r.SetResources(Resources{FreeDisk: 1<<20 + 1, LeastDisk: 1 << 20}) }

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
	g, lagging := farBehind(t, 3)
	held := g.holdCopy(lagging)
	lagging.crash()
	g.run(200 * time.Millisecond)
	lagging.start()
	sent := g.countChunks()
	g.run(3 * time.Second)
	require.True(t, lagging.said("snapshot installed"))
	require.Equal(t, held.Snapshot.Size-held.Bytes, sent.bytes, "only lost chunks are sent twice")
	g.requireConverged()
}

func TestALostChunkIsSentAgainAtOnce(t *testing.T) {
	g, lagging := farBehind(t, 3)
	chunks := 0
	g.filter = func(e paxos.Envelope) bool {
		if c, ok := e.Message.(paxos.SnapshotChunk); ok && len(c.Data) > 0 {
			chunks++
			return chunks != 2
		}
		return true
	}
	g.heal()
	g.run(transfer.ResendAfter / 2)
	require.True(t, lagging.said("snapshot installed"))
	g.requireConverged()
}

// farBehind returns a group with an isolated follower that needs a snapshot of several reads. All others have the same one.
func farBehind(t *testing.T, size int) (g *rig, lagging *member) {
	t.Helper()
	g = formedAt(t, size, release.Current)
	lagging = g.followers()[0]
	g.isolate(lagging)
	g.set("set big " + strings.Repeat("x", 3<<20))
	g.run(3 * time.Second)
	require.Greater(t, g.leader().r.core.LogStart(), lagging.r.core.Last()+1)
	return g, lagging
}

// holdCopy heals the network, except for the data after the first read of a copy.
func (g *rig) holdCopy(m *member) transfer.Progress {
	g.t.Helper()
	g.heal()
	g.filter = func(e paxos.Envelope) bool {
		c, ok := e.Message.(paxos.SnapshotChunk)
		return !ok || len(c.Data) == 0 || c.Offset < transfer.ReadBytes
	}
	g.run(2 * time.Second)
	p := m.r.download.Progress(m.r.now.Mono)
	require.EqualValues(g.t, transfer.ReadBytes, p.Bytes)
	return p
}

// chunkCount describes the data of copies.
type chunkCount struct {
	bytes   int64
	sources paxos.Members
}

// countChunks lets all messages pass.
func (g *rig) countChunks() *chunkCount {
	n := new(chunkCount)
	g.filter = func(e paxos.Envelope) bool {
		if c, ok := e.Message.(paxos.SnapshotChunk); ok && len(c.Data) > 0 {
			n.bytes += int64(len(c.Data))
			n.sources = n.sources.With(e.From)
		}
		return true
	}
	return n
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
			slot := lead.r.transfers.Progress(0, lagging.index).Snapshot.Slot
			require.NotZero(t, slot)
			g.fill(20)
			require.Contains(t, lead.snapshots, slot)
			require.Equal(t, slot+1, lead.r.core.LogStart())
			if bound == "time" {
				g.run(transfer.Timeout)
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
	task := SnapshotReadTask{For: lagging.index, Slot: lead.r.transfers.Progress(0, lagging.index).Snapshot.Slot}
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
	require.True(t, lagging.r.download.Active())
	lead.r.transfersEnded(lead.r.transfers.End(paxos.Only(lagging.index)))
	g.filter = func(e paxos.Envelope) bool { _, chunk := e.Message.(paxos.SnapshotChunk); return !chunk }
	g.run(transfer.Timeout - time.Second)
	require.True(t, lagging.r.download.Active())
	g.run(2 * time.Second)
	require.False(t, lagging.r.download.Active())
}

// A member never uses a received snapshot that differs from the offered one.
func TestBadSnapshot(t *testing.T) {
	tests := []struct {
		name  string
		write func(b *member, in transfer.Offer)
		said  string
	}{
		{"could not be written", func(b *member, _ transfer.Offer) { b.r.SnapshotWritten(0, nil, errDiskFull) }, "snapshot could not be received"},
		{"of another slot", func(b *member, in transfer.Offer) {
			h := SnapshotHeader{Slot: in.Snapshot.Slot + 1, State: paxos.AppendHardState(nil, paxos.HardState{})}
			b.r.SnapshotVerified(h)
		}, "not the one that was offered"},
		{"of a damaged state", func(b *member, in transfer.Offer) {
			h := SnapshotHeader{Slot: in.Snapshot.Slot, State: []byte{1}}
			b.r.SnapshotVerified(h)
		}, "received snapshot has no valid state"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			g, _, lagging := laggard(t)
			lagging.slowTasks = true
			g.heal()
			g.run(300 * time.Millisecond)
			in := lagging.r.download.Offer()
			require.True(t, lagging.r.download.Busy())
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
