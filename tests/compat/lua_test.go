package compat

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/tests/support/process"
)

// Redis 7.0 gives the replies that the tests of package script expect.
func TestLuaOfARealRedis(t *testing.T) {
	t.Parallel()
	const file = "../../internal/redis/script/testdata/redis.txt"
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	sections := golden.ParseScripts(string(text))
	c, err := process.Dial(redis7.start(t).Addr)
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Do("HELLO", "3")
	require.NoError(t, err)
	for _, section := range sections {
		for i, step := range section.Steps {
			require.NoError(t, c.Send("EVAL", step.Line, "0"))
			reply, err := c.Receive()
			require.NoError(t, err, step.Line)
			if *record {
				section.Steps[i].Reply = show(reply)
			}
			require.Equal(t, section.Steps[i].Reply, show(reply), step.Line)
		}
	}
	if *record {
		require.NoError(t, os.WriteFile(file, []byte(golden.FormatScripts(sections)), 0o600))
	}
}
