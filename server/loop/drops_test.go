package loop

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/indexdef"
	"diskv/replica"
)

type unfinishedDrop uint64

func (d unfinishedDrop) DroppingSince(slot uint64) bool { return slot == uint64(d) }
func (unfinishedDrop) IndexStepDue() bool               { return true }

func TestADropIsAnsweredAfterItsLastStep(t *testing.T) {
	var h heldDrops
	dropping := func(token string, slot uint64) replica.Reply {
		return replica.Reply{Token: token, Outcome: replica.Done, Data: indexdef.AppendDropping(nil, slot)}
	}
	before, after := replica.Reply{Token: "before", Data: []byte("+OK\r\n")}, replica.Reply{Token: "after"}
	require.Equal(t, []replica.Reply{before, after}, h.hold([]replica.Reply{before, dropping("first", 5), after}, 0))
	require.Empty(t, h.release(nil, unfinishedDrop(5), 6, 2*dropPatience), "the steps go on")

	require.Empty(t, h.hold([]replica.Reply{dropping("second", 7)}, 2*dropPatience))
	want := replica.Reply{Token: "first", Outcome: replica.Done, Data: []byte("+OK\r\n"), Slot: 9}
	require.Equal(t, []replica.Reply{want}, h.release(nil, unfinishedDrop(7), 9, 2*dropPatience))

	want = replica.Reply{Token: "second", Outcome: replica.Unknown}
	require.Equal(t, []replica.Reply{want}, h.release(nil, unfinishedDrop(7), 9, 4*dropPatience))
	require.Empty(t, h.replies)
}

func TestAFollowerHoldsTheReplyOfADrop(t *testing.T) {
	m := indexedRig(t).follower()
	require.Equal(t, "+OK", m.do("FT.DROPINDEX", "i", "DD"))
	require.Zero(t, m.store().Keys())
}
