package switchover

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/backlog"
	"diskv/internal/state/upstream"
	"diskv/internal/wire"
)

var (
	last     = backlog.Position{ID: backlog.ID{0xaa}, Offset: 100}
	watchers = Sentinels{"m", "s:1 s:2", upstream.Login{User: "u", Password: "p", TLS: true}}
)

// group is the state with its link.
type group struct {
	State
	link upstream.State
	feed backlog.Position
}

func following(t *testing.T) *group {
	t.Helper()
	g := &group{}
	require.Empty(t, g.edit(Edit{Phase: Following, Source: "a:1", Sentinels: watchers}))
	g.link.Position = upstream.Position{ID: last.ID.String(), Offset: last.Offset}
	return g
}

// edit applies an edit of the present version, and returns its refusal.
func (g *group) edit(e Edit) string {
	e.Version = g.Version
	_, refusal := g.Apply(&e, &g.link, g.feed, 7)
	return refusal
}

func TestRolesAreSwappedOnlyAtTheNamedPosition(t *testing.T) {
	g := following(t)
	require.Contains(t, g.edit(Edit{Phase: Switched, At: last}), "cannot go from the phase following to switched")
	require.Empty(t, g.edit(Edit{Phase: Switching, Source: "a:1"}))
	for _, other := range []backlog.Position{{}, {ID: last.ID, Offset: 99}, {ID: last.ID, Offset: 101}, {ID: backlog.ID{0xbb}, Offset: 100}} {
		before := *g
		require.Contains(t, g.edit(Edit{Phase: Switched, At: other}), CodeMismatch)
		require.Equal(t, before, *g)
	}
	require.Empty(t, g.edit(Edit{Phase: Switched, At: last}))
	require.False(t, g.link.Following())
	require.Equal(t, backlog.Position{ID: g.Heir, Offset: 100}, g.Translate(last))
	require.Equal(t, last.ID, g.Translate(backlog.Position{ID: last.ID, Offset: 114}).ID, "the histories differ after the fork")

	require.Empty(t, g.edit(Edit{Phase: Returning}))
	require.Contains(t, g.edit(Edit{Phase: Restoring}), CodeMismatch, "the feed is off")
	g.feed = backlog.Position{ID: g.Heir, Offset: 200}
	require.Contains(t, g.edit(Edit{Phase: Restoring, At: g.Translate(last)}), CodeMismatch)
	require.Empty(t, g.edit(Edit{Phase: Restoring, At: g.feed}))
	require.Equal(t, upstream.Position{ID: g.Heir.String(), Offset: 200}, g.link.Position)
	require.Equal(t, "a:1", g.link.Address)
}

func TestLateEditOfADeadToolHasNoEffect(t *testing.T) {
	g := following(t)
	require.Empty(t, g.edit(Edit{Phase: Switching, Source: "a:1"}))
	late := Edit{Version: g.Version, Phase: Switched, At: last}
	for _, next := range []Edit{{Phase: Undoing}, {Phase: Following}, {Phase: Switching, Source: "a:1"}} {
		require.Empty(t, g.edit(next))
		_, refusal := g.Apply(&late, &g.link, g.feed, 8)
		require.Contains(t, refusal, CodeOutdated)
	}
	g.End()
	_, refusal := g.Apply(&Edit{Phase: Following, Source: "a:1"}, &g.link, g.feed, 9)
	require.Contains(t, refusal, CodeOutdated, "the version outlasts the move")
}

func TestSwitchConcernsOneServer(t *testing.T) {
	g := following(t)
	require.Empty(t, g.edit(Edit{Redirect: true, Source: "b:1"}))
	require.Equal(t, []any{"b:1", "b:1", last.Offset}, []any{g.Primary(), g.link.Address, g.link.Offset})
	require.Contains(t, g.edit(Edit{Phase: Switching, Source: "a:1"}), CodeOutdated)
	require.Empty(t, g.edit(Edit{Phase: Switching, Source: "b:1"}))
	require.Contains(t, g.edit(Edit{Redirect: true, Source: "a:1"}), CodeOutdated)
}

var (
	goldenState = State{2, Switched, "a:1", watchers, "{}", false, last, backlog.ID{0xcc}}
	goldenEdit  = Edit{2, Following, "a:1", false, last, "{}", false, upstream.Login{Password: "q"}, watchers, false}
)

func TestGoldenBytes(t *testing.T) {
	zeros := strings.Repeat("00", 19)
	texts, position := "03000000613a31"+"020000007b7d", "aa"+zeros+"6400000000000000"
	sentinels := "010000006d" + "07000000733a3120733a32" + "0100000075" + "0100000070" + "01"
	require.Equal(t, "0200000000000000"+"04"+texts+sentinels+position+"cc"+zeros, hex.EncodeToString(goldenState.Append(nil)))
	require.Equal(t, "0200000000000000"+"0100"+texts+position+"00000000010000007100"+sentinels, hex.EncodeToString(goldenEdit.Append(nil)))

	s, e := goldenState, goldenEdit
	s.Guarded, e.Guarded = true, true
	require.Equal(t, append(goldenState.Append(nil), 1), s.Append(nil))
	require.Equal(t, append(goldenEdit.Append(nil), 1), e.Append(nil))
}

func FuzzDecode(f *testing.F) {
	f.Add(goldenState.Append(nil))
	f.Add(goldenEdit.Append(nil))
	f.Add(append(goldenState.Append(nil), 1))
	f.Add(append(goldenEdit.Append(nil), 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		if e, err := DecodeEdit(b); err == nil {
			require.Equal(t, b, e.Append(nil))
		}
		in := wire.NewReader(b)
		if s := ReadState(in); in.Close() == nil && s.Version != 0 {
			require.Equal(t, b, s.Append(nil))
			require.EqualValues(t, len(b), s.Bytes())
		}
	})
}
