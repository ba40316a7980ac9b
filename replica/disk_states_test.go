package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestAnswersOfARecoveringMemberShowNoData(t *testing.T) {
	for _, m := range []paxos.Message{paxos.RejoinNotice{}, paxos.Remembered{}, paxos.Joined{}} {
		var ro diskStates
		ro.record(1, &paxos.Envelope{From: 1, Message: paxos.Progress{}}, false)
		ro.record(2, &paxos.Envelope{From: 1, Message: m}, false)
		require.Equal(t, recovering, ro[1].state, "%T", m)
	}
}
