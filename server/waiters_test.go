package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const pushAll = `EVAL "for _,v in ipairs(ARGV) do redis.call('RPUSH',KEYS[1],v) end return 7" 1 jobs`

// blockClients lets n clients wait with one command, in the order of the result.
func (g *group) blockClients(member, n int, command ...string) (clients []*conn) {
	g.t.Helper()
	for i := range n {
		c := g.dial(member)
		require.NoError(g.t, c.Send(command...))
		g.dial(member).awaitBlockedClients(i + 1)
		clients = append(clients, c)
	}
	return clients
}

func TestAScriptWakesItsWorkersInTheSlotOfItsPipeline(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		workers := g.blockClients(member, 2, "BLPOP", "jobs", "0")
		g.requireOneSlot(member, g.dial(member), pushAll+" a, LLEN jobs, "+pushAll+" b, "+pushAll+" c, LPOP jobs, DEL jobs", `7, 0, 7, 7, "c", 0`)
		require.Equal(t, `["jobs" "a"]`, workers[0].receive())
		require.Equal(t, `["jobs" "b"]`, workers[1].receive())
	})
}

func TestAPipelineYieldsToWorkersThatTheLeaderHasNotForeseen(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		c.do("RPUSH source a b")
		for pipeline, replies := range map[string]string{
			pushAll + " a b c, LLEN jobs, DEL jobs":                           "7, 1, 1",
			pushAll + " a b, LLEN jobs, SET other v":                          "7, 0, OK",
			"COPY absent jobs, COPY source jobs, DEL jobs":                    "0, 1, 0",
			"MULTI, COPY absent jobs, EXEC, RPUSH jobs a b, DEL jobs":         "OK, QUEUED, [0], 2, 0",
			"MULTI, RPUSH jobs x y, DEL jobs, EXEC, RPUSH jobs a b, DEL jobs": "OK, QUEUED, QUEUED, [2 1], 2, 0",
			"SET jobs v, RPUSH jobs x y, DEL jobs, RPUSH jobs a b, DEL jobs":  "OK, -WRONGTYPE Operation against a key holding the wrong kind of value, 1, 2, 0",
		} {
			workers := g.blockClients(member, 2, "BLPOP", "jobs", "0")
			require.Equal(t, replies, c.exchangeAll(pipeline), pipeline)
			require.Equal(t, `["jobs" "a"]`, workers[0].receive())
			require.Equal(t, `["jobs" "b"]`, workers[1].receive())
		}
	})
}

func TestARiderBehindThePrefixOfItsRunRunsOnlyOnce(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		misses := c.infoNumber("keyspace_misses")
		replies := c.pipeline("SETRANGE large 5000000 x", "GETEX large", "INCR n", "GET absent", "INCR n")
		require.Equal(t, []string{"1", "nil", "2"}, replies[2:])
		require.InDelta(t, misses+1, c.infoNumber("keyspace_misses"), 0)
	})
}

func TestARiderBeforeAWriteThatYieldsRunsOnlyOnce(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		c := g.dial(member)
		g.blockClients(member, 3, "BLPOP", "jobs", "0")
		misses := c.infoNumber("keyspace_misses")
		require.Equal(t, "7, nil, OK", c.exchangeAll(pushAll+" a b, GET absent, SET other v"))
		require.InDelta(t, misses+1, c.infoNumber("keyspace_misses"), 0)
	})
}

func TestABlockedReaderSeesAnEntryThatItsSlotDeletes(t *testing.T) {
	t.Parallel()
	atLeaderAndFollower(t, func(t *testing.T, g *group, member int) {
		t.Helper()
		readers := g.blockClients(member, 2, "XREAD", "BLOCK", "0", "STREAMS", "s", "$")
		g.requireOneSlot(member, g.dial(member), "XADD s 1 f v, XADD s 2 f w, XLEN s, DEL s", `"1-0", "2-0", 2, 1`)
		for _, reader := range readers {
			require.Equal(t, `[["s" [["1-0" ["f" "v"]]]]]`, reader.receive())
		}
	})
}
