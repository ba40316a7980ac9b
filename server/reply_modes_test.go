package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/tests/bubble"
)

// exchangeAll sends commands, separated by commas, in one piece. It returns all that arrives up to the reply to a final ECHO.
func (c *conn) exchangeAll(commands string) string {
	c.t.Helper()
	require.NoError(c.t, c.SendRaw(strings.ReplaceAll(commands, ", ", "\r\n")+"\r\nECHO end\r\n", 0))
	var all []string
	for got := c.next(); got != `"end"`; got = c.next() {
		all = append(all, got)
	}
	return strings.Join(all, ", ")
}

func TestWritesWithoutRepliesShareTheirSlots(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startGroup(t, 1).dial(0)
		before := number(t, c.text("INFO diskv"), "slot_commit")
		require.Equal(t, "OK", c.exchangeAll("CLIENT REPLY OFF, "+strings.Repeat("INCR n, ", 200)+"CLIENT REPLY ON"))
		require.Equal(t, "401", c.exchangeAll(strings.Repeat("CLIENT REPLY SKIP, INCR n, ", 200)+"INCR n"))
		require.Less(t, number(t, c.text("INFO diskv"), "slot_commit"), before+10)
	})
}

func TestReplyModesTakeEffectAtTheirPlace(t *testing.T) {
	t.Parallel()
	atEachKindOfMember(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		for _, step := range [][2]string{
			{"INCR n, CLIENT REPLY SKIP, INCR n, INCR n", "1, 3"},
			{"CLIENT REPLY SKIP, RESET, PING", "PONG"},
			{"INCR n, CLIENT REPLY OFF, INCR n, NOSUCH, CLIENT REPLY SKIP, RESET", "4, RESET"},
			{"CLIENT REPLY OFF, WATCH n, MULTI, INCR n, EXEC, MULTI, PING, INCR n, EXEC, BLPOP l 0.01, CLIENT REPLY ON, INCR n", "OK, 8"},
		} {
			require.Equal(t, step[1], c.exchangeAll(step[0]), step[0])
		}
	})
}
