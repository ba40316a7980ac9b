package paxos

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
)

func TestOnePermitAtATime(t *testing.T) {
	var c Core
	for i, step := range []struct{ entry, want Permit }{
		{Permit{Member: 2}, Permit{Member: 2, Slot: 1}},
		{Permit{Member: 1}, Permit{Member: 2, Slot: 1}},
		{Permit{Member: 2, Slot: 1}, Permit{}},
		{Permit{Member: 2}, Permit{Member: 2, Slot: 4}},
		{Permit{Member: 2, Slot: 1}, Permit{Member: 2, Slot: 4}}, // a late end
	} {
		c.applyPermit(Entry{Slot: Slot(i + 1), Kind: KindPermit, Value: AppendPermit(nil, step.entry)})
		require.Equal(t, step.want, c.Permit(), "slot %d", i+1)
	}
}

func TestPermitGolden(t *testing.T) {
	p := Permit{Member: 2, Slot: 3}
	require.Equal(t, golden.Hex("02 0300000000000000"), AppendPermit(nil, p))
	_, err := DecodeEntry(AppendEntry(nil, Entry{Slot: 1, Ballot: testBallot, Kind: KindPermit, Value: []byte{2}}))
	require.ErrorContains(t, err, "permit")

	for h, tail := range map[HardState]string{
		{Promised: testBallot, Commit: 5, LogStart: 4}:                         "0400000000000000 00 0000000000000000 00",
		{Promised: testBallot, Commit: 5, Permit: p, Members: &testMembership}: "0000000000000000 02 0300000000000000 01" + hexMembership,
	} {
		want := golden.Hex("03" + hexBallot + "0500000000000000 00 00\n" + tail)
		require.Equal(t, want, AppendHardState(nil, h))
		back, err := DecodeHardState(want)
		require.NoError(t, err)
		require.Equal(t, h, back)
	}
}

func FuzzDecodePermit(f *testing.F) {
	f.Add(AppendPermit(nil, Permit{Member: 2, Slot: 3}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, err := DecodePermit(b); err == nil {
			require.Equal(t, b, AppendPermit(nil, p))
		}
	})
}
