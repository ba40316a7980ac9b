package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
)

func TestFaultsSpareTheMajorityForEachOpenOrder(t *testing.T) {
	voters := paxos.FirstMembers(4)
	whole := voters.Without(1)
	remove := &order{Kind: replica.RemoveMember, ID: 0}
	replace := &order{Kind: replica.ReplaceMember, ID: 0}
	require.True(t, survives(voters, 0, whole, []*order{remove}))
	require.False(t, survives(voters, 0, whole, []*order{replace}))
	require.False(t, survives(voters, 0, whole, []*order{remove, replace}))
}
