package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/bubble"
)

func TestOperationOfASessionIsAppliedOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startGroup(t, 3)
		leader := g.leader()
		c := g.dialLeader()
		session := strings.Trim(c.do("DISKV.SESSION"), `"`)
		require.Len(t, session, 32)
		first := "DISKV.ONCE n " + session + " 1 INCRBY n 5"
		require.Equal(t, "5", c.do(first))
		require.Equal(t, "5", c.do(first), "a retry gets the same reply")
		require.Equal(t, "5", g.dialLeader().do(first), "on another connection too")
		second := "DISKV.ONCE n " + session + " 2 APPEND n x"
		require.Equal(t, "2", c.do(second))

		// The leader changes, so another process answers.
		g.stop(leader)
		c = g.dialLeader()
		require.Equal(t, "2", c.do(second))
		require.Equal(t, `"5x"`, c.do("GET n"))
		require.Contains(t, c.do(first), "-STALESEQ")
		g.start(leader)
		g.awaitReady()

		for i := range 3 {
			g.stop(i)
		}
		for i := range 3 {
			g.start(i)
		}
		c = g.dialLeader()
		require.Equal(t, "2", c.do(second), "after all were restarted too")
		require.Contains(t, c.do(first), "-STALESEQ")
		require.Equal(t, `"5x"`, c.do("GET n"))

		for line, want := range map[string]string{
			"DISKV.ONCE n " + session + " 0 INCR n":                              "-ERR DISKV.ONCE needs a positive operation number",
			"DISKV.ONCE other " + session + " 3 INCR n":                          "-CROSSSLOT",
			"DISKV.ONCE n " + session + " 3 DBSIZE":                              "-ERR DISKV.ONCE needs a write, or a command with keys",
			"DISKV.ONCE n " + session + " 3 PING":                                "-ERR unknown command 'PING'",
			"DISKV.ONCE n abc 3 INCR n":                                          "-ERR session id has 3 characters instead of 32",
			"DISKV.ONCE n " + session + " 3 DISKV.ONCE n " + session + " 4 INCR": "-ERR",
		} {
			require.Contains(t, c.do(line), want, line)
		}
		require.Equal(t, "nil", c.do("DISKV.ONCE r "+session+" 3 GET r"), "what was refused has taken no number")
	})
}

func TestARepetitionAcrossTheConversionGetsItsReply(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := securedGroup(t, 1)
		c := g.dial(0)
		require.Equal(t, []string{"1", "OK", "OK", "OK"}, c.pipeline("RPUSH list x", "SELECT 1", "SET gone v", "SELECT 0"))
		replies := make(map[string]string)
		for _, form := range []string{
			"DISKV.ONCE a %s 1 MSETNX a 1 b 2", "DISKV.ONCE c %s 1 MSETNX c 1 d 2", "DISKV.ONCE list %s 1 BLPOP list other 0",
			"DISKV.ONCE a %s 1 DISKV.EXEC a 0 2 INCR a 2 INCR b", "DISKV.DB 1 DISKV.ONCE gone %s 1 DEL gone",
		} {
			line := fmt.Sprintf(form, c.text("DISKV.SESSION"))
			replies[line] = c.do(line)
			require.NotContains(t, replies[line], "-", line)
		}
		repeat := func() {
			t.Helper()
			for line, reply := range replies {
				require.Equal(t, reply, c.do(line), line)
			}
			session := c.text("DISKV.SESSION")
			require.Contains(t, c.do("DISKV.ONCE a "+session+" 1 MSET a 8 b 9"), "-CROSSSLOT")
			require.Contains(t, c.do("DISKV.ONCE list "+session+" 1 BLPOP list other 0"), "-CROSSSLOT")
			require.Contains(t, c.do("DISKV.DB 1 DISKV.ONCE a "+session+" 1 SET a 8"), "-ERR")
			require.Equal(t, []string{`"2"`, `"3"`}, c.pipeline("GET a", "GET b"))
		}
		cluster := g.convert()
		repeat()
		cluster.grow(1)
		repeat()
	})
}
