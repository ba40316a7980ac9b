package fetch

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/paxos"
)

// saved gives a key a value that only the snapshot has, and returns the question for it.
func (g *rig) saved(key, value string) paxos.ValueRequest {
	if g.m.Snapshot == nil {
		g.m.Snapshot = map[string]string{}
	}
	g.m.Snapshot[key] = value
	return paxos.ValueRequest{Key: []byte(key), Length: uint32(len(value)), Sum: cold.Sum([]byte(value))}
}

func TestSnapshotAnswersInEachCondition(t *testing.T) {
	for name, tt := range map[string]struct {
		vacant, abandoned bool
		without           *paxos.ValueReply // the answer for a value that it lacks
	}{
		"ahead":         {without: &paxos.ValueReply{Applied: 10}},
		"loading":       {vacant: true},
		"without state": {vacant: true, abandoned: true, without: &paxos.ValueReply{Damaged: true}},
	} {
		t.Run(name, func(t *testing.T) {
			g := newRig()
			known, unknown := g.saved("k", "old"), paxos.ValueRequest{Key: []byte("other"), Length: 1}
			g.Abandoned = tt.abandoned
			if tt.vacant {
				g.Use(nil)
			}
			g.OnRequest(1, known)
			g.OnRequest(1, unknown)
			g.work()
			want := []paxos.Message{paxos.ValueReply{ValueRequest: known, Value: []byte("old")}}
			if tt.without != nil {
				tt.without.ValueRequest = unknown
				want = append(want, *tt.without)
			}
			require.Equal(t, want, g.sent)
		})
	}
}

func TestQuestionsShareASearch(t *testing.T) {
	g := newRig()
	for range 2 { // a peer repeats its questions during a long search
		for i := range 100 {
			g.OnRequest(1, g.saved(fmt.Sprint(i), "old"))
		}
	}
	g.Now += time.Hour
	require.Zero(t, g.LongestWait(), "the disk does not hang")
	require.Len(t, g.jobs, 1)
	require.Len(t, g.unsearched, 99)
	g.work()
	require.Len(t, g.sent, 100)
}

func TestNoSearchInVain(t *testing.T) {
	g := newRig()
	g.OnRequest(1, paxos.ValueRequest{Key: []byte("future"), Slot: 11})
	require.Empty(t, g.jobs)

	absent := paxos.ValueRequest{Key: []byte("k"), Length: 1}
	g.OnRequest(1, absent)
	g.work()
	g.OnRequest(2, absent)
	require.Empty(t, g.jobs)
	require.Len(t, g.sent, 3)
	g.Now += absentTime
	g.Tick()
	g.OnRequest(2, absent)
	require.Len(t, g.jobs, 1, "a read may have failed")
}

func TestOnlyAMemberThatCanGiveNoCopyComputesAValue(t *testing.T) {
	for _, facts := range []Facts{{}, {Stuck: true}, {Abandoned: true}, {Damaged: true}} {
		g, reruns := newRig(), 0
		g.Rerun = func([]cold.Name) [][]byte {
			reruns++
			return [][]byte{[]byte("new")}
		}
		question := paxos.ValueRequest{Key: []byte("k"), Slot: 9, Length: 3}
		g.OnRequest(1, question)
		g.work()

		g.Facts = facts
		g.Logged = 12
		g.OnRequest(1, paxos.ValueRequest{Key: []byte("k"), Slot: 13, Length: 3})
		for range 2 { // the peer may have missed the first answer
			g.OnRequest(1, question)
			g.work()
			require.Equal(t, facts != Facts{}, g.sent[len(g.sent)-1].(paxos.ValueReply).Value != nil, "%+v", facts)
		}
		require.LessOrEqual(t, reruns, 1)
	}
}

func TestAValueIsAskedForByContentOnlyAsTheLastResort(t *testing.T) {
	g, peer := newRig(), newRig()
	g.m.Put("new", "value").Rot()
	peer.m.Put("old", "value")
	var c Claim
	g.Add(&c, g.m.Fetch("new"))
	g.work()
	byName := g.sent[0].(paxos.ValueRequest)
	g.OnReply(2, paxos.ValueReply{ValueRequest: byName, Applied: 3})
	require.Len(t, g.sent, 2, "the other peer may have the value")
	g.OnReply(1, paxos.ValueReply{ValueRequest: byName, Damaged: true})
	require.Len(t, g.sent, 3)

	peer.OnRequest(0, g.sent[2].(paxos.ValueRequest))
	peer.SearchRenamed()
	peer.work()
	g.OnReply(2, peer.sent[0].(paxos.ValueReply))
	g.work()
	require.True(t, c.Ready() && !c.Failed())
}
