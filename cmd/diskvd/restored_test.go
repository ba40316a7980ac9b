package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/datadir"
	"diskv/datadir/archive"
	"diskv/tests/support/bubble"
)

// restore gives machines the newest moment of an archive that has these many voters.
func (s *site) restore(location string, names ...string) {
	s.t.Helper()
	for index, name := range names {
		h, err := archive.Find(s.t.Context(), location)
		require.NoError(s.t, err)
		state, err := h.Replay(s.t.Context(), archive.Target{}, nil)
		require.NoError(s.t, err)
		require.Equal(s.t, len(names), state.Members)
		dir, err := datadir.Claim(s.dir(name))
		require.NoError(s.t, err)
		_, err = state.Install(s.t.Context(), dir, index, names[0])
		require.NoError(s.t, err)
		require.NoError(s.t, dir.Close())
	}
}

// archived begins an archive, and stops the members when it has their present state.
func (s *site) archived(at string, members ...*daemon) (location string) {
	s.t.Helper()
	location = s.dir("archive")
	await(s.t, s.addr(at), "OK", "DISKV.OPTION", "archive", location)
	require.Eventually(s.t, func() bool {
		h, err := archive.Find(s.t.Context(), location)
		return err == nil && h.End().Slot != 0
	}, patience, 5*time.Millisecond)
	for _, p := range members {
		require.Zero(s.t, p.end())
	}
	return location
}

func TestRestoredGrownGroupStartsAsUsual(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s, a, b, c := grown(t)
		location := s.archived("a", a, b, c)
		s.restore(location, "a", "b", "c")
		s.fails("b", "--join @a --advertise @c", cli.ExitUsage, "was restored as member 1")
		s.fails("b", "--join @a --advertise @z", cli.ExitUsage, "give all 3 new addresses as --peers")
		s.start("a", "--bootstrap")
		s.start("b", "--join @a")
		s.start("c", "--join @b")
		for index, name := range []string{"a", "b", "c"} {
			s.votes(name, index)
		}

		s.restore(location, "x", "y", "z")
		for _, name := range []string{"x", "y", "z"} {
			s.start(name, "--peers @x,@y,@z")
		}
		s.votes("z", 2)
	})
}

func TestRestoredFoundersKeepTheirOutdatedPeers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newSite(t)
		const founders = "--bootstrap --peers @a,@b,@c"
		a, b, c := s.start("a", founders), s.start("b", founders), s.start("c", founders)
		await(t, s.addr("a"), "OK", "SET", "k", "v")
		d := s.start("d", "--join @a")
		s.votes("d", 3)
		a.says(t, "voters=0,1,2,3")
		s.change("a", "REMOVE", "1", s.addr("b"))
		b.end()
		s.restore(s.archived("a", a, c, d), "a", "c", "d")
		s.start("a", founders)
		s.start("c", founders+" --index 2")
		s.start("d", "--join @a")
		s.votes("c", 1)
	})
}
