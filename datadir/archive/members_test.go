package archive

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// change applies a change of the voters, whose places have no addresses.
func (r *rig) change(number uint64, before, after paxos.Members) {
	value := binary.LittleEndian.AppendUint64([]byte{1, byte(before)}, number)
	value = append(append(value, byte(after), 0, 0), make([]byte, 8+paxos.MaxReplicas*(4+8+2))...)
	r.apply(paxos.Entry{Slot: r.player.Header().Slot + 1, Ballot: paxos.Ballot{Round: 1}, Kind: paxos.KindChange, Value: value})
}

func TestRestoreHasTheVotersOfItsMoment(t *testing.T) {
	r := newRig(t)
	w := r.writer(leading)
	r.raise()
	r.choose(1)
	r.work(w)
	r.change(1, 0b111, 0b11111)
	r.change(1, 0b111, 0b1) // adopted too late, and without effect
	r.work(w)
	r.change(2, 0b11111, 0b11001)
	r.change(3, 0b11001, 0b11000)
	r.work(w)
	for slot, want := range map[paxos.Slot]int{2: 3, 3: 5, 4: 5, 5: 3, 6: 2} {
		s, err := r.history().Replay(t.Context(), Target{Slot: slot}, nil)
		require.NoError(t, err)
		require.Equal(t, want, s.Members, "slot %d", slot)
	}
}
