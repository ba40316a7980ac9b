package origin_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/state/origin"
	"diskv/internal/wire"
)

// group applies each command in a slot of its own. Its machine replies with the command.
type group struct {
	origin.Table
	slot     uint64
	executed []string
}

func (g *group) apply(kind origin.Kind, id origin.ID, number, seen uint64, body string) string {
	g.slot++
	h := origin.Head{Kind: kind, Origin: id, Number: number, Seen: seen}
	return string(g.Apply(nil, g.slot, h, []byte(body), func(dst, command []byte) []byte {
		g.executed = append(g.executed, string(command))
		return append(dst, command...)
	}))
}

// registered returns a group in which member 1 has the origin 7.
func registered(t *testing.T) *group {
	t.Helper()
	g := new(group)
	require.NotEmpty(t, g.apply(origin.Register, 7, 1, 0, ""))
	return g
}

func TestOnlyTheNextNumberRuns(t *testing.T) {
	g := registered(t)
	require.Empty(t, g.apply(origin.Command, 8, 1, 0, "stranger"))
	require.Empty(t, g.apply(origin.Command, 7, 2, 0, "early"))
	require.Equal(t, "a", g.apply(origin.Command, 7, 1, 0, "a"))
	require.Empty(t, g.apply(origin.Command, 7, 1, 0, "again"))
	require.Equal(t, "-no", g.apply(origin.Refusal, 7, 2, 0, "-no"))
	require.Empty(t, g.apply(origin.Command, 7, 2, 0, "refused before"))
	require.NotEmpty(t, g.apply(origin.Void, 7, 3, 0, ""))
	require.Empty(t, g.apply(origin.Command, 7, 3, 0, "given up"))
	require.Equal(t, []string{"a"}, g.executed)
}

func TestALateRegistrationBringsBackNoOrigin(t *testing.T) {
	g := registered(t)
	g.apply(origin.Command, 7, 1, 0, "once")
	require.NotEmpty(t, g.apply(origin.Register, 8, 1, g.slot, ""), "the next process of the member")
	require.Empty(t, g.apply(origin.Register, 7, 1, 0, ""))
	require.Empty(t, g.apply(origin.Command, 7, 1, 0, "once"))
	g.apply(origin.Command, 8, 1, 0, "new")
	require.Empty(t, g.apply(origin.Register, 8, 1, g.slot, ""), "its numbers go on")
	require.Empty(t, g.apply(origin.Command, 8, 1, 0, "new"))
	require.Equal(t, []string{"once", "new"}, g.executed)
}

func TestAFenceStopsEarlierWaits(t *testing.T) {
	g := registered(t)
	require.Equal(t, "first", g.apply(origin.Attempt, 7, 1, 0, "first"))
	g.apply(origin.Fence, 7, 1, 0, "")
	require.Empty(t, g.apply(origin.Attempt, 7, 2, 0, "old"))
	require.Equal(t, "new", g.apply(origin.Attempt, 7, 3, 1, "new"))
}

func TestRepliesStayUntilTheOriginConfirmsThem(t *testing.T) {
	g := registered(t)
	g.apply(origin.Command, 7, 1, 0, "a")
	g.apply(origin.Attempt, 7, 5, 0, "_\r\n")
	g.apply(origin.Attempt, 7, 5, 0, "job")
	image := g.Image()
	g.apply(origin.Command, 7, 2, 2, string(make([]byte, origin.MaxReplies)))
	require.Equal(t, []origin.Reply{{Slot: 4, Number: 5, Wait: true, Data: []byte("job")}, {Slot: 5, Number: 2, Data: []byte{}}},
		slices.Collect(g.Table[1].Replies()), "the last one is too large")
	g.apply(origin.Void, 7, 3, g.slot, "")
	require.Zero(t, g.Table[1].Unconfirmed())
	require.Len(t, slices.Collect(image[1].Replies()), 2)
}

func TestSteadyRepliesReuseTheirMemory(t *testing.T) {
	g, reply := registered(t), make([]byte, 100)
	echo := func(_, command []byte) []byte { return command }
	run := func() {
		for range 1000 {
			g.slot++
			reply[0] = byte(g.slot)
			g.Apply(nil, g.slot, origin.Head{Kind: origin.Command, Origin: 7, Number: g.slot - 1, Seen: max(g.slot, 10) - 10}, reply, echo)
		}
	}
	require.Zero(t, testing.AllocsPerRun(1, run))
	kept := slices.Collect(g.Table[1].Replies())
	require.Len(t, kept, 10)
	for _, r := range kept {
		require.Equal(t, byte(r.Slot), r.Data[0])
	}
}

var (
	goldenHead = golden.Hex(`
		4f 01            // tag, command
		0700000000000000 // origin
		0200000000000000 // number
		0900000000000000 // seen
		61               // body`)
	goldenEntry = golden.Hex(`
		01               // member
		0700000000000000 // id
		0100000000000000 // since
		0200000000000000 // last
		0100000000000000 // fence
		16000000         // kept replies
		0300000000000000 0200000000000000 00 01000000 61 // slot, number, of no wait, reply`)
)

func TestGoldenBytes(t *testing.T) {
	require.Equal(t, goldenHead, origin.Head{Kind: origin.Command, Origin: 7, Number: 2, Seen: 9}.Append(nil, []byte("a")))
	g := registered(t)
	g.apply(origin.Fence, 7, 1, 0, "")
	g.apply(origin.Command, 7, 2, 0, "a")
	require.Equal(t, goldenEntry, g.Append(nil, 1))
	require.Len(t, goldenEntry, int(g.Bytes()))

	var back origin.Table
	in := wire.NewReader(goldenEntry)
	back.Read(in, g.slot)
	require.NoError(t, in.Close())
	require.Equal(t, g.Image(), back)
}

func FuzzCut(f *testing.F) {
	f.Add(goldenHead)
	f.Fuzz(func(t *testing.T, command []byte) {
		h, body, ok := origin.Cut(command)
		if h.Step != 0 { // its head has no encoding of its own
			require.Equal(t, command, origin.Replace(command, body))
			return
		}
		if ok {
			body = h.Append(nil, body)
		}
		require.True(t, bytes.Equal(command, body))
	})
}

func FuzzReadTable(f *testing.F) {
	f.Add(goldenEntry)
	f.Fuzz(func(t *testing.T, encoded []byte) {
		g := group{slot: 9}
		in := wire.NewReader(encoded)
		g.Read(in, g.slot)
		if in.Close() != nil {
			return
		}
		require.Equal(t, encoded, g.Append(nil, int(encoded[0])))
		e := &g.Table[encoded[0]]
		g.apply(origin.Void, e.ID, e.Last+1, g.slot, "")
		require.Zero(t, e.Unconfirmed())
	})
}
