package upstream

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/wire"
)

func TestEachFurtherCopyHasItsCause(t *testing.T) {
	var s State
	s.Follow("redis:6379")
	begin := func(id, cause string) {
		t.Helper()
		before := s.Copies.Begun
		s.CountCopy(&Step{Kind: Begin, Text: id})
		require.Equal(t, before+1, s.Copies.Begun)
		require.Contains(t, s.Copies.Cause, cause)
		require.Equal(t, cause == "", s.Copies.Cause == "")
		encoded := s.Append(nil)
		require.EqualValues(t, len(encoded), s.Bytes())
		require.Equal(t, s, ReadState(wire.NewReader(encoded)))
		s.Problem = ""
	}
	begin("a", "")
	begin("a", "another leader")
	s.Disconnect(Connecting, "connection reset")
	begin("a", "has failed: connection reset")
	for _, c := range [][3]string{{"a", "a", "repl-backlog-size"}, {"a", "b", "another history"}, {"", "b", "had refused"}} {
		s.FullCopies++
		s.ID = c[0]
		begin(c[1], c[2])
	}
}

func TestFormatOfCopies(t *testing.T) {
	c := Copies{Begun: 2, Keys: 3, complete: 1, Cause: "x", Awaited: true}
	require.Equal(t, "0200000000000000"+"0300000000000000"+"0100000000000000"+"0100000078"+"01", hex.EncodeToString(c.append(nil)))
}

func TestCopyWithoutASizeCountsKeys(t *testing.T) {
	s := State{Copy: Copy{Loaded: 10}}
	require.Zero(t, s.Share(50))
	s.Copies.Keys = 200
	require.InDelta(t, 0.25, s.Share(50), 0)
	require.InDelta(t, 1, s.Share(300), 0)
	s.Copy.Size = 20
	require.InDelta(t, 0.5, s.Share(50), 0)
}
