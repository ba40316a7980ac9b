package fetch

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestUnreadableValueIsLostOnlyAfterAWhile(t *testing.T) {
	g := newRig()
	g.m.Put("k", "value").Unreadable = true
	v := g.m.Fetch("k")
	request := paxos.ValueRequest(v.Name)
	for _, lasting := range []bool{false, true} {
		g.sent = nil
		g.OnRequest(1, request)
		g.work()
		require.Equal(t, lasting, len(g.sent) > 0, "it tells a peer of the damage")

		var c Claim
		g.Add(&c, v)
		g.work()
		for id := range g.Peers.All() {
			g.OnReply(id, paxos.ValueReply{ValueRequest: request, Damaged: true})
		}
		failure, _ := c.Failure(v.Ref)
		require.Equal(t, lasting, failure.Lost)
		require.Equal(t, lasting, g.HasLost())
		g.Release(&c)
		g.Now += PassingTime
		g.Tick()
	}

	g.m.Put("k", "value") // a spill has moved it
	g.ForgetChanged()
	require.Empty(t, g.LostKeys())
}

func TestStuckMemberOffersNoState(t *testing.T) {
	g := newRig()
	g.Stuck = true
	request := paxos.ValueRequest{Key: []byte("changed")}
	g.OnRequest(1, request)
	g.work()
	require.Equal(t, []paxos.Message{paxos.ValueReply{ValueRequest: request}}, g.sent)
}

// The partner in a group of two has lost its disk, and does not vote yet.
func TestOnlyVoterWaitsForAnErrorToPass(t *testing.T) {
	g := newRig()
	g.Peers = 0
	g.Learners = paxos.Only(1)
	g.m.Put("k", "value").Unreadable = true
	v := g.m.Fetch("k")
	var c Claim
	g.Add(&c, v)
	g.work()
	require.False(t, c.Ready(), "it does not read again at once")
	g.Now += g.Patience
	g.Tick()
	failure, _ := c.Failure(v.Ref)
	require.True(t, failure.Passing)
	require.False(t, failure.Lost)
}
