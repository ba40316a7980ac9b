package archive

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/envelope"
	"diskv/paxos"
	"diskv/replica"
)

// changeKey gives all writers a new public key, and readers only its private key.
func (r *rig) changeKey() envelope.PrivateKeys {
	file, public, err := envelope.NewKey()
	require.NoError(r.t, err)
	r.public = public
	r.private, err = envelope.ParsePrivateKeys(file)
	require.NoError(r.t, err)
	for _, w := range r.writers {
		w.SetPublicKeys(public)
	}
	return r.private
}

func TestNewestMomentNeedsOnlyTheNewestKey(t *testing.T) {
	r := newRig(t)
	first, second := r.writer(leading), r.writer(following)
	r.choose(2)
	r.work(first)
	old := r.changeKey()
	r.choose(2)
	r.work(first)
	require.EqualValues(t, 4, r.restores(Target{}, 4).BaseSlot)

	current := r.changeKey()
	r.choose(2)
	require.NoError(t, first.flush(t.Context())) // and dies before its snapshot
	r.refuses(Target{}, "the private key is wrong")
	second.role = leading
	r.work(second)
	r.restores(Target{}, 6)
	r.refuses(Target{Slot: 5}, "the private key is wrong")
	require.NoError(t, second.tend(t.Context()))
	require.EqualValues(t, 1, second.Status().Snapshots)

	r.private = append(old, current...)
	r.covers(1, 6)
	r.private = nil
	r.restores(Target{Slot: 2}, 2)
	r.refuses(Target{}, "give the file of its private key")

	second.SetPublicKeys("")
	r.choose(1)
	r.work(second)
	r.restores(Target{}, 7)
}

func TestRetentionVerifiesWithoutThePrivateKey(t *testing.T) {
	r := newRig(t)
	r.changeKey()
	w := r.writer(leading)
	var snapshots []Object
	for range 3 {
		r.choose(2)
		r.work(w)
		snapshots = append(snapshots, r.backUp())
	}
	r.spoil(snapshots[1])
	r.put(snapshots[2].name(), r.get(snapshots[0].name()))
	h := r.history()
	h.SetPrivateKeys(nil)
	deleted, err := h.Prune(t.Context(), dateOf(100))
	require.NoError(t, err)
	require.Equal(t, 1, deleted, "only the first snapshot is sound")
	require.Len(t, r.restores(Target{}, 6).Notes, 2)
}

func TestSeamIsCheckedWithoutThePrivateKey(t *testing.T) {
	r := newRig(t)
	r.changeKey()
	wrong, next := r.misled(3), r.writer(leading)
	r.choose(4)
	wrong.flush(r)
	r.choose(1)
	r.work(next)
	r.work(next)
	require.Equal(t, Status{Slot: 5, Snapshots: 1}, next.Status())
	r.covers(1, 5)

	copied := newRig(t)
	copied.store, copied.value = r.store, "other"
	w := copied.writer(leading)
	copied.choose(6)
	require.ErrorContains(t, w.flush(t.Context()), "a copy of this group")
}

func TestGoldenBytesOfEncryptedSegments(t *testing.T) {
	const name = "log/00000000000000000001-20260102T030001.001Z-00000000000000000002-20260102T030002.001Z-00000000000000aa.seg.00000000000000bb.enc"
	o, ok := parseObject(name)
	require.True(t, ok)
	require.EqualValues(t, 0xbb, o.keyID)
	e := Entry{paxos.Entry{Value: []byte("abc")}, replica.Position{Date: 0x102}}
	require.Equal(t, "0201000000000000"+"03000000", hex.EncodeToString(e.note()))
}
