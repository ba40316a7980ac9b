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
	require.Equal(t, []paxos.Message{paxos.ValueReply{ValueRequest: request}}, g.sent)
}
