package paxos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARequestConfirmsAReadOnlyAsTheVoteOfAQuorum(t *testing.T) {
	confirms := func(c *Core, from Incarnation, b Ballot) bool {
		_, ok := c.ConfirmedRead(Envelope{From: 1, Incarnation: from}, ReadRequest{Ballot: b})
		return ok
	}
	c, first := testCore(t, 3), Incarnation{Nonce: 2}
	leader(t, c)
	require.True(t, confirms(c, first, c.Promised()))
	require.False(t, confirms(c, first, Ballot{Round: c.Promised().Round + 1, Replica: 2}), "the sender has promised another ballot")
	rejoin(t, c)
	require.False(t, confirms(c, first, c.Promised()), "the sender's disk is lost")
	require.True(t, confirms(c, newIncarnation, c.Promised()))

	c.members = &Membership{Voters: FirstMembers(5)}
	require.False(t, confirms(c, newIncarnation, c.Promised()))
}
