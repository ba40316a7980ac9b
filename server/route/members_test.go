package route

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// An operator may have published the addresses of a proxy in the config.
func TestOnlyNewMachinesAndAddressesOverruleAConfig(t *testing.T) {
	formed := &paxos.Membership{Voters: paxos.FirstMembers(2), Places: [paxos.MaxReplicas]paxos.Place{{Address: "a:1"}, {Address: "b:1"}}}
	after := func(change func(*paxos.Membership)) bool {
		next := formed.Next()
		change(&next)
		return readdresses(&next)
	}
	require.False(t, after(func(m *paxos.Membership) { m.Places[0].Priority, m.Places[1].Drained = 1, true }))
	require.True(t, after(func(m *paxos.Membership) { m.Places[1].Address, m.Places[1].Moved = "c:1", true }))
	require.True(t, after(func(m *paxos.Membership) { m.Places[1].Since = 1 }))
	require.True(t, after(func(m *paxos.Membership) { m.Voters, m.Leaving, m.At = 1, 2, 9 }))
}
