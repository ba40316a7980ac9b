package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/origin"
	"diskv/paxos"
)

func TestDeposedLeaderLearnsOutcomesAfterASnapshot(t *testing.T) {
	for _, forgotten := range []bool{false, true} {
		g := formed(t, 3, Options{WindowBytes: 1})
		old, others := g.leader(), g.followers()
		g.filter = func(e paxos.Envelope) bool { return e.To != old.index }
		old.propose("set a 1", "set a 2")
		g.settle()
		g.isolate(old)
		old.propose("set a 3")
		g.run(1500 * time.Millisecond)
		g.set("set b 1")
		g.run(100 * time.Millisecond)
		for _, m := range others {
			require.True(t, m.r.TakeSnapshot())
			g.run(100 * time.Millisecond)
			if forgotten {
				m.crash()
				m.start()
			}
		}
		g.filter = nil
		g.heal()
		g.run(DefaultRequestTimeout)
		require.True(t, old.said("snapshot installed"))
		got := []Outcome{old.outcome("set a 1"), old.outcome("set a 2"), old.outcome("set a 3")}
		if forgotten {
			require.Equal(t, []Outcome{Unknown, Unknown, Unknown}, got)
			continue
		}
		require.Equal(t, []Outcome{Done, Done, NotLeader}, got)
		require.Equal(t, "2", string(old.replies["set a 2"].Data))
	}
}

func TestReceiptsAreBounded(t *testing.T) {
	var rc receipts
	for s := range paxos.Slot(100) {
		rc.noteReply(origin.Head{}, make([]byte, maxRangeBytes/3))
		rc.noteSlot(s, paxos.Ballot{Round: 1 + uint64(s)/5})
	}
	require.Len(t, rc.ranges, maxOriginRanges)
	run := &rc.ranges[maxOriginRanges-1]
	require.Len(t, run.replies, 2)
	rc.noteReply(origin.Head{}, make([]byte, 2*maxRangeBytes))
	rc.noteSlot(100, run.origin)
	require.Empty(t, run.replies, "a part of a reply is no receipt")
}

// The second leader fills the first open slot, and the first one returns with its later
// slot. Commands in separate slots would swap if their client repeated the refused one.
func TestPipelineKeepsItsOrderAcrossTwoLeaders(t *testing.T) {
	g := formed(t, 3, Options{MaxBatchBytes: 1})
	old := g.leader()
	g.isolate(old)
	old.r.Propose("first", []byte("set a 1"))
	old.r.ProposeNext("second", []byte("set a 2"))
	old.propose("set other 1")
	g.run(1500 * time.Millisecond)
	g.leader().crash()
	g.heal()
	g.run(2 * time.Second)
	require.Equal(t, Done, old.outcome("set other 1"))
	require.Equal(t, NotLeader, old.outcome("first"))
	require.Equal(t, NotLeader, old.outcome("second"))
}

func TestPipelineIsRefusedAsAWhole(t *testing.T) {
	m := formed(t, 1, Options{MaxQueueBytes: 15}).leader()
	m.r.Propose("other", []byte("set b 1"))
	m.r.Propose("large", []byte("set a 1111111"))
	m.r.ProposeNext("small", []byte("set a 2"))
	m.carryOut()
	require.Equal(t, Overloaded, m.outcome("large"))
	require.Equal(t, Overloaded, m.outcome("small"))
}
