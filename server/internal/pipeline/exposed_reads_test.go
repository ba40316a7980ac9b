package pipeline

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
)

func TestAMemberThatForwardsLogsEachReadBeforeAWrite(t *testing.T) {
	prepare := func(line string) command.Request {
		p, refusal := kv.Prepare(resp.Words(line))
		require.Empty(t, refusal)
		return command.Request{Prepared: p}
	}
	for _, c := range []struct {
		write           string
		ordered, logged bool
	}{{"DEL other", false, false}, {"DEL k", false, true}, {"DEL other", true, true}} {
		b := &batch{kind: writes, ordered: c.ordered}
		b.reqs = []request{{Request: prepare("INCR n"), kind: writes}, {Request: prepare("GET k"), kind: reads}}
		b.riderKeys.add(&b.reqs[1].Request, 1)
		require.True(t, b.logExposed(new(prepare(c.write))))
		require.Equal(t, c.logged, b.reqs[1].isLogged(), c)
	}
}
