package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKillAnswersDuringALongScript(t *testing.T) {
	g := steadyGroup(t, 1)
	c := g.dial(0)
	require.Equal(t, "-NOTBUSY No scripts in execution right now.", c.do("SCRIPT KILL"))
	require.Equal(t, "OK", c.do("CONFIG SET command-time-limit 3600000"))
	require.NoError(t, g.dial(0).Send("EVAL", "while true do end", "0"))
	g.awaitLongCommand(0)
	for _, line := range []string{"SCRIPT KILL", "FUNCTION KILL"} {
		require.Regexp(t, "^-UNKILLABLE .* command-time-limit", c.do(line))
	}
	g.stop(0)
}
