package compat

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

const publishingScript = `EVAL "redis.call('PUBLISH',ARGV[1],ARGV[2]) return 1" 0 CHANNEL NUMBER`

// pipelineSteps are the parts of random pipelines. Commas separate the commands of one part.
var pipelineSteps = []string{
	"GET KEY", "GET KEY", "MGET KEY KEY", "SET KEY NUMBER", "INCR KEY", "INCR KEY", "DEL KEY", "LPUSH", "PING", "ECHO NUMBER",
	"RPUSH list NUMBER, BLPOP list 0", "SELECT 1", "SELECT 0", "RESET", "HELLO 3", "HELLO 3",
	"CLIENT REPLY OFF", "CLIENT REPLY ON", "CLIENT REPLY ON", "CLIENT REPLY SKIP", "CLIENT REPLY SKIP",
	"SUBSCRIBE CHANNEL", "SUBSCRIBE CHANNEL", "UNSUBSCRIBE CHANNEL", "PSUBSCRIBE c*", "PUNSUBSCRIBE",
	"PUBLISH CHANNEL NUMBER", "PUBLISH CHANNEL NUMBER", publishingScript, publishingScript,
	"WATCH KEY", "EXEC", "MULTI, INCR KEY, EXEC", "MULTI, PING, GET KEY, EXEC", "MULTI, GET, EXEC", "MULTI, DEL KEY, DISCARD",
	"MULTI, " + publishingScript + ", EXEC",
}

// randomPipeline returns inline commands that end with a connection in its first state.
func randomPipeline(random *rand.Rand, start string) string {
	parts := []string{start}
	for range 30 {
		parts = append(parts, pipelineSteps[random.IntN(len(pipelineSteps))])
	}
	words := strings.Fields(strings.Join(append(parts, "PING, RESET"), ", "))
	for i, word := range words {
		n := random.IntN(100)
		words[i] = strings.NewReplacer("KEY", fmt.Sprint("k", n%3), "CHANNEL", fmt.Sprint("c", n%2), "NUMBER", fmt.Sprint(n)).Replace(word)
	}
	return strings.Join(words, " ")
}

// transcript sends commands in one piece, and returns every reply and message that arrives up to their end.
func transcript(t *testing.T, c *process.Conn, commands string) (all []string) {
	t.Helper()
	require.NoError(t, c.SendRaw(strings.ReplaceAll(commands+", ECHO end, ", ", ", "\r\n"), 0))
	for {
		require.NoError(t, c.SendRaw("", 1))
		v, err := c.Receive()
		require.NoError(t, err, commands)
		switch {
		case string(v.Str) == "end":
			return all
		case v.Kind == resp.KindMap:
			all = append(all, "the server's own HELLO")
		default:
			all = append(all, strings.ReplaceAll(string(resp.AppendValue(nil, v)), "\r\n", " "))
		}
	}
}

// A sender and a bystander must receive the same replies and messages as from Valkey, in the same order.
func TestRandomPipelinesOfConnectionCommands(t *testing.T) {
	t.Parallel()
	reference := valkey9.start(t)
	g := process.StartGroup(t, process.Options{Size: 3, Args: []string{steady}})
	leader, err := g.Leader(patiently(t))
	require.NoError(t, err)
	follower, forwarder := g.Members[(leader.Index+1)%3], g.Members[(leader.Index+2)%3]
	forwarder.Kill()
	require.NoError(t, forwarder.Start("--min-free-bytes", fmt.Sprint(int64(1)<<50)))
	require.NoError(t, forwarder.Ready(patiently(t)))

	starts := []string{"PING", "HELLO 3", "HELLO 3, SUBSCRIBE c0", "HELLO 3, CLIENT TRACKING ON", "HELLO 3, CLIENT TRACKING ON, SUBSCRIBE c0"}
	run := func(addr, commands string) []string {
		sender, err := process.Dial(addr)
		require.NoError(t, err)
		defer sender.Close()
		bystander, err := process.Dial(addr)
		require.NoError(t, err)
		defer bystander.Close()
		transcript(t, bystander, "FLUSHALL, HELLO 3, SUBSCRIBE c0 c1")
		const catchUp = "CLIENT REPLY SKIP, DEL list, RESET" // after its own write, a client has the messages of all earlier ones
		return append(transcript(t, sender, commands), transcript(t, bystander, catchUp)...)
	}
	for _, at := range []struct {
		name   string
		member *process.Member
		starts []string
		seeds  uint64
	}{
		{"leader", leader, starts, 100},
		{"follower", follower, starts, 100},
		{"forwarder", forwarder, starts[:3], 15}, // it invalidates each key at once, because it has not read it
	} {
		for seed := range at.seeds {
			commands := randomPipeline(rand.New(rand.NewPCG(seed, 0)), at.starts[seed%uint64(len(at.starts))])
			require.Equal(t, run(reference.Addr, commands), run(at.member.Addr, commands), "seed %d at the %s: %s", seed, at.name, commands)
		}
	}
}
