package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica/internal/transfer"
)

// third returns the follower that is not m.
func (g *rig) third(m *member) *member {
	for _, other := range g.followers() {
		if other != m {
			return other
		}
	}
	return nil
}

func TestAFollowerIsTheSource(t *testing.T) {
	g, lagging := farBehind(t, 3)
	source := g.third(lagging)
	sent := g.countChunks()
	g.heal()
	g.run(300 * time.Millisecond)
	require.True(t, lagging.said("snapshot installed"), "the offer does not wait for its timer")
	require.Equal(t, chunkCount{source.r.snapshots.newest.Size, paxos.Only(source.index)}, *sent)
	require.Zero(t, g.leader().r.transfers.Receivers()|source.r.transfers.Receivers())
	g.requireConverged()
}

func TestACopySurvivesChangesOfTheLeader(t *testing.T) {
	for _, fromLeader := range []bool{false, true} {
		for changes := 1; changes <= 2; changes++ {
			g, lagging := farBehind(t, 3)
			if fromLeader {
				g.third(lagging).crowd()
				g.run(2 * time.Second)
				g.third(lagging).r.SetResources(Resources{})
			}
			held := g.holdCopy(lagging)
			require.Equal(t, fromLeader, held.Source == g.leader().index)
			for range changes {
				former := g.leader()
				g.fill(3)
				former.r.TakeSnapshot()
				g.third(lagging).r.TakeSnapshot()
				g.run(time.Second)
				require.True(t, former.r.TransferLeadership())
				g.run(2 * time.Second)
				require.NotSame(t, former, g.leader())
			}
			require.Equal(t, held.Bytes, g.leader().r.Status().Members[lagging.index].Sent)

			sent := g.countChunks()
			g.run(3 * time.Second)
			require.Equal(t, chunkCount{held.Snapshot.Size - held.Bytes, paxos.Only(held.Source)}, *sent)
			g.requireConverged()
		}
	}
}

func TestACopyBeginsAgainWithoutItsSource(t *testing.T) {
	for name, fail := range map[string]func(source *member){
		"crashed": (*member).crash,
		"damaged": func(m *member) {
			m.slowTasks = true
			m.r.FilesDamaged()
		},
	} {
		t.Run(name, func(t *testing.T) {
			g, lagging := farBehind(t, 5)
			source := g.members[g.holdCopy(lagging).Source]
			require.NotSame(t, g.leader(), source)
			fail(source)
			g.run(20 * time.Millisecond)
			if source.r != nil {
				require.Zero(t, source.r.transfers.Receivers())
			}
			sent := g.countChunks()
			g.run(5 * time.Second)
			require.True(t, lagging.said("snapshot installed"))
			require.False(t, sent.sources.Has(source.index))
		})
	}
}

func TestTheLeaderSendsWhatAFollowerCannotDeliver(t *testing.T) {
	g, lagging := farBehind(t, 3)
	other := g.third(lagging)
	g.heal()
	g.filter = func(e paxos.Envelope) bool { return e.From != other.index || e.To != lagging.index }
	g.run(transfer.Timeout + time.Second)
	require.True(t, lagging.said("snapshot installed"))
}

// The standings of the follower arrive, but nothing reaches it, as after a change of its address.
func TestTheLeaderReplacesASourceThatNobodyReaches(t *testing.T) {
	g, lagging := farBehind(t, 5)
	source := g.members[g.holdCopy(lagging).Source]
	require.NotSame(t, g.leader(), source)
	g.filter = func(e paxos.Envelope) bool { return e.To != source.index }
	g.run(transfer.AliveFor + 2*time.Second)
	require.True(t, lagging.said("snapshot installed"))
}

// The periodic comparison has not found the fault yet, and the follower takes itself for sound.
func TestAFollowerWithAnotherDigestIsNoSource(t *testing.T) {
	g := formed(t, 3, Options{SnapshotMinBytes: 2000, WindowBytes: 1})
	lagging, wrong := g.followers()[0], g.followers()[1]
	g.isolate(lagging)
	wrong.machine().commands += 100
	g.fill(60)
	wrong.r.TakeSnapshot()
	g.run(2 * time.Second)
	require.True(t, wrong.r.sound())
	sent := g.countChunks()
	g.heal()
	g.run(300 * time.Millisecond)
	require.Equal(t, paxos.Only(g.leader().index), sent.sources)
	require.Equal(t, g.leader().machine().state(), lagging.machine().state())
}

func TestAFollowerWithAnOldSnapshotIsNoSource(t *testing.T) {
	g, lagging := farBehind(t, 3)
	g.fill(3)
	g.leader().r.TakeSnapshot()
	g.run(transfer.Timeout + 2*time.Second)
	require.Greater(t, g.leader().r.core.LogStart(), g.third(lagging).r.snapshots.newest.Slot+1)
	sent := g.countChunks()
	g.heal()
	g.run(time.Second)
	require.Equal(t, paxos.Only(g.leader().index), sent.sources)
	g.requireConverged()
}

func TestOnlyTheLeaderBeginsACopy(t *testing.T) {
	g, lagging := farBehind(t, 3)
	lead, other := g.leader(), g.third(lagging)
	g.heal()
	g.filter = func(e paxos.Envelope) bool { _, referral := e.Message.(paxos.SnapshotReferral); return !referral }
	g.run(time.Second)
	s, ballot := other.r.snapshots.newest, lead.r.core.Promised()
	other.r.out.send(lagging.index, paxos.SnapshotChunk{Ballot: ballot, Slot: s.Slot, Digest: s.Digest, Size: uint64(s.Size)})
	other.carryOut()
	g.run(time.Second)
	require.False(t, lagging.said("receiving a snapshot"))
}

// Without that log, a member would need one copy after the other while the writes go on.
func TestTheLogStaysUntilAMemberHasCaughtUp(t *testing.T) {
	g, lagging := farBehind(t, 3)
	held := g.holdCopy(lagging)
	g.filter = func(e paxos.Envelope) bool {
		_, entries := e.Message.(paxos.Accept)
		return !entries || e.To != lagging.index
	}
	g.fill(3)
	g.run(3 * time.Second)
	require.Equal(t, held.Snapshot.Slot, lagging.r.Applied())
	others := []*member{g.leader(), g.third(lagging)}
	for _, m := range others {
		m.r.TakeSnapshot()
		g.run(time.Second)
		require.Greater(t, m.r.snapshots.newest.Slot, held.Snapshot.Slot)
		require.Equal(t, held.Snapshot.Slot+1, m.r.core.LogStart())
	}
	sent := g.countChunks()
	g.run(8 * time.Second)
	g.requireConverged()
	require.Zero(t, sent.bytes)
	for _, m := range others {
		require.Equal(t, m.r.snapshots.newest.Slot+1, m.r.core.LogStart())
	}
}
