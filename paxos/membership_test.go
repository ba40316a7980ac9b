package paxos

import (
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/release"
	"diskv/internal/wire"
)

var testMembership = Membership{
	Number: 5, Voters: setOf(0, 3), Joining: setOf(6), Leaving: setOf(1), At: 9,
	Places: [MaxReplicas]Place{
		0: {Address: "a:1", Priority: 7}, 1: {Address: "b:1", Drained: true}, 2: {Since: 2},
		3: {Address: "c:1", Since: 3, Moved: true}, 6: {Address: "d:1", Since: 4},
	},
}

const hexMembership = `
	0500000000000000 // number
	09 40 02         // voters, joining, leaving
	0900000000000000 // at
	03000000 613a31 0000000000000000 07 00 // place 0: address, since, priority, flags
	03000000 623a31 0000000000000000 00 01
	00000000        0200000000000000 00 00
	03000000 633a31 0300000000000000 00 02
	00000000        0000000000000000 00 00
	00000000        0000000000000000 00 00
	03000000 643a31 0400000000000000 00 00
`

func setOf(ids ...ReplicaID) (m Members) {
	for _, id := range ids {
		m = m.With(id)
	}
	return m
}

func TestMembersWithHoles(t *testing.T) {
	m := setOf(0, 3, 6)
	require.Equal(t, []ReplicaID{0, 3, 6}, slices.Collect(m.All()))
	require.Equal(t, []int{3, 2, 7}, []int{m.Size(), m.Quorum(), m.Span()})
	require.Equal(t, "0,3,6", m.String())
	require.True(t, m.Majority(setOf(3, 6)))
	require.False(t, m.Majority(setOf(1, 2, 3, 4, 5)), "others do not count")
	require.Equal(t, uint64(5), m.reached(&[MaxReplicas]uint64{0: 1, 1: 99, 2: 99, 3: 8, 6: 5}))
}

// Any two majorities of a set overlap.
func TestMajoritiesOverlap(t *testing.T) {
	const all = 1 << MaxReplicas
	for set := Members(1); set < all; set++ {
		for part := range Members(all) {
			if set.Majority(part) && set.Majority(^part) {
				t.Fatalf("{%v} and the rest are both majorities of {%v}", part, set)
			}
		}
	}
}

func TestNextFreesTheLeaving(t *testing.T) {
	next := testMembership.Next()
	require.Equal(t, setOf(0, 3, 6), next.All())
	require.Equal(t, Place{Since: 6}, next.Places[1])
	require.Equal(t, "b:1", testMembership.Places[1].Address, "the original stays")
}

func TestChangeGolden(t *testing.T) {
	ch := Change{Before: setOf(0, 1, 3), Membership: testMembership}
	want := golden.Hex("01 0b // version, voters before\n" + hexMembership)
	require.Equal(t, hex.EncodeToString(want), hex.EncodeToString(encodeChange(&ch)))
	back, err := DecodeChange(want)
	require.NoError(t, err)
	require.Equal(t, ch, back)
	for n := range want {
		_, err := DecodeChange(want[:n])
		require.Error(t, err, "cut at %d", n)
	}
	_, err = DecodeChange(append(want, 0))
	require.ErrorIs(t, err, wire.ErrTrailing)
	want[0]++
	_, err = DecodeChange(want)
	require.ErrorIs(t, err, release.ErrOther)
}

// No decoder lets an impossible Change reach the core, which could not skip it.
func TestImpossibleChangeIsRefused(t *testing.T) {
	for name, spoil := range map[string]func(*Change){
		"number 0":            func(ch *Change) { ch.Number = 0 },
		"no voter":            func(ch *Change) { ch.Voters = 0 },
		"an eighth voter":     func(ch *Change) { ch.Voters |= 1 << MaxReplicas },
		"an eighth before":    func(ch *Change) { ch.Before |= 1 << MaxReplicas },
		"a voter that joins":  func(ch *Change) { ch.Joining |= ch.Voters },
		"a voter that leaves": func(ch *Change) { ch.Leaving |= ch.Voters },
		"a long address":      func(ch *Change) { ch.Places[0].Address = strings.Repeat("a", MaxAddressBytes+1) },
	} {
		ch := Change{Before: setOf(0), Membership: testMembership}
		spoil(&ch)
		e := Entry{Slot: 1, Ballot: testBallot, Kind: KindChange, Value: encodeChange(&ch)}
		_, err := DecodeChange(e.Value)
		require.Error(t, err, name)
		_, err = DecodeEntry(AppendEntry(nil, e))
		require.Error(t, err, name)
		for _, m := range []Message{Accept{Ballot: testBallot, First: 1, Entries: []Entry{e}}, Promise{Ballot: testBallot, From: 1, Entries: []Entry{e}}} {
			_, err = DecodeEnvelope(AppendEnvelope(nil, goldenEnvelope(m, false)))
			require.Error(t, err, "%s in a %T", name, m)
		}
	}
}

func TestHardStateWithMembersGolden(t *testing.T) {
	h := HardState{Promised: testBallot, Commit: 9, Vector: testVector, Members: &testMembership}
	want := golden.Hex(`02 // version
		` + hexBallot + `
		0900000000000000 // commit
		00               // recovering
		` + goldenVector + hexMembership)
	require.Equal(t, hex.EncodeToString(want), hex.EncodeToString(AppendHardState(nil, h)))
	back, err := DecodeHardState(want)
	require.NoError(t, err)
	require.Equal(t, h, back)
	for n := range want {
		_, err := DecodeHardState(want[:n])
		require.Error(t, err, "cut at %d", n)
	}
}

func FuzzDecodeChange(f *testing.F) {
	f.Add(encodeChange(&Change{Before: setOf(0, 1, 3), Membership: testMembership}))
	f.Add(encodeChange(&Change{Number: 1, Voters: setOf(0)}))
	f.Fuzz(func(t *testing.T, in []byte) {
		if ch, err := DecodeChange(in); err == nil {
			require.Equal(t, in, encodeChange(&ch))
		}
	})
}
