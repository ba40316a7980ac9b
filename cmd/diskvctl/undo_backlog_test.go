//go:build !e2e

package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/cli"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

const sealing = "CONFIG SET values-on-disk yes list-spill-bytes 256kb"

// backlogJobs exceed the data limit of smallMember.
const backlogJobs = 8000

func smallMember(o *server.Options) { o.MaxMemoryBytes = 8 << 20 }

func job(n int) string { return inproc.ColdValue(fmt.Sprint("job", n)) }

func (c plainConn) pushBacklog(key string) {
	c.t.Helper()
	for first := 0; first < backlogJobs; first += 100 {
		line := "RPUSH " + key
		for n := range 100 {
			line += " " + job(first+n)
		}
		c.send(line)
	}
}

func (c plainConn) requireBacklog(key string) {
	c.t.Helper()
	for first := 0; first < backlogJobs; first += 100 {
		v, err := c.Do("LRANGE", key, fmt.Sprint(first), fmt.Sprint(first+99))
		require.NoError(c.t, err)
		require.Len(c.t, v.Elems, 100)
		for n, e := range v.Elems {
			require.True(c.t, bytes.Equal([]byte(job(first+n)), e.Str), "element %d", first+n)
		}
	}
}

func TestUndoReturnsABacklogAboveTheDataLimit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ since, flags string }{{"SET other 1", "--yes"}, {"RPUSH q new", "--merge --yes"}} {
		bubble.Test(t, func(t *testing.T) {
			s, flags := newScene(t, smallMember), strings.Fields(c.flags)
			s.send(sealing)
			s.pushBacklog("q")
			selection := s.mistake("DEL q")
			s.send(c.since, "CONFIG SET list-spill-bytes 0")
			fails(t, cli.ExitFailure, "goes there again after CONFIG SET values-on-disk yes list-spill-bytes 8mb", s.undo(selection, flags...))

			s.send(sealing, "CONFIG SET max-list-bytes 1mb")
			fails(t, cli.ExitFailure, "max-list-bytes refuses the draft", s.undo(selection, flags...))

			s.send("CONFIG SET max-list-bytes 0")
			succeeds(t, s.undo(selection, flags...))
			s.requireBacklog("q")
		})
	}
}

func TestUndoReturnsNoPartOfADamagedBacklog(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"--overwrite --yes", "--merge --yes", "--into old: --yes"} {
		bubble.Test(t, func(t *testing.T) {
			s := newScene(t, smallMember)
			s.send(sealing)
			s.pushBacklog("q")
			s.Save(0)
			selection := s.mistake("DEL q")
			s.send("RPUSH q new")
			s.RotValue(0, "job4000")
			fails(t, cli.ExitFailure, `key "q" is damaged`, s.undo(selection, strings.Fields(flags)...))
			s.expect("1", "LLEN", "q")
			s.expect("2", "DBSIZE") // Save has written the other key, and no draft is left
		})
	}
}
