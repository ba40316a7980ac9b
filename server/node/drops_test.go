package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/indexdef"
	"diskv/replica"
)

type unfinishedDrop uint64

func (d unfinishedDrop) DroppingSince(slot uint64) bool { return slot == uint64(d) }
func (unfinishedDrop) IndexStepDue() bool               { return true }

type dropRequest struct{ got replica.Reply }

func (r *dropRequest) Finish(reply replica.Reply) { r.got = reply }

func TestADropIsAnsweredAfterItsLastStep(t *testing.T) {
	var h heldDrops
	var first, second dropRequest
	require.False(t, h.hold(replica.Reply{Data: []byte("+OK\r\n")}, 0))
	require.True(t, h.hold(replica.Reply{Token: &first, Outcome: replica.Done, Data: indexdef.AppendDropping(nil, 5)}, 0))
	h.release(unfinishedDrop(5), 6, 2*dropPatience)
	require.Zero(t, first.got, "the steps go on")

	h.hold(replica.Reply{Token: &second, Outcome: replica.Done, Data: indexdef.AppendDropping(nil, 7)}, 2*dropPatience)
	h.release(unfinishedDrop(7), 9, 2*dropPatience)
	require.Equal(t, replica.Reply{Token: &first, Outcome: replica.Done, Data: []byte("+OK\r\n"), Slot: 9}, first.got)
	require.Zero(t, second.got)

	h.release(unfinishedDrop(7), 9, 4*dropPatience)
	require.Equal(t, replica.Reply{Token: &second, Outcome: replica.Unknown}, second.got)
	require.Empty(t, h.replies)
}
