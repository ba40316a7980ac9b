package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func requests(round, seq uint64) paxos.Requests {
	return paxos.Requests{Origin: 7, Round: round, Seq: seq, List: []paxos.Request{{Command: []byte("c")}}}
}

func TestIntakeEndsARoundAtItsFirstGap(t *testing.T) {
	var in intake
	require.True(t, in.receive(0, 1, requests(1, 0), false))
	require.False(t, in.receive(0, 1, requests(1, 0), false), "a copy")
	require.False(t, in.noticesDue())
	require.False(t, in.receive(0, 1, requests(1, 2), false))
	require.True(t, in.noticesDue())
	require.True(t, in.streams[0].nextNotices().Ended)
	require.False(t, in.receive(0, 1, requests(1, 1), false), "too late")
	require.Len(t, in.queue, 1)

	require.True(t, in.receive(0, 1, requests(2, 0), false))
	require.False(t, in.receive(0, 1, requests(1, 0), false), "an old round does not begin again")
	require.Equal(t, 2, in.bytes)
}

func TestProposalsEndByWhatALeaderMayStillChoose(t *testing.T) {
	var out outbox
	p, own := newProposals(&out), paxos.Ballot{Round: 1}
	p.waiting[1] = &proposal{origin: own, tokens: []Token{"overruled"}}
	p.waiting[2] = &proposal{origin: own, tokens: []Token{"undecided"}}
	p.add(command{token: "queued"})
	p.addRelayed(command{})
	p.chosen(1, paxos.Ballot{Round: 2})
	require.True(t, p.expire(1))
	require.Equal(t, []Reply{
		{Token: "overruled", Outcome: NotLeader}, {Token: "queued", Outcome: NotLeader}, {Token: "undecided", Outcome: Unknown},
	}, out.Replies)
}
