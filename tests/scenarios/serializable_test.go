//go:build e2e

package scenarios

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// listScript executes the steps of a transaction. An empty argument means a read.
const listScript = `local replies = {}
for i, key in ipairs(KEYS) do
  replies[i] = ARGV[i] == '' and redis.call('LRANGE', key, 0, -1) or redis.call('RPUSH', key, ARGV[i])
end
return replies`

// run executes the transaction as a script or with MULTI, and records its results.
func (tx *listTransaction) run(c *process.Conn, scripted bool) (err error) {
	commands := [][]string{{"MULTI"}}
	var keys, elements []string
	for _, s := range tx.steps {
		keys, elements = append(keys, s.key), append(elements, s.element)
		if s.element == "" {
			commands = append(commands, []string{"LRANGE", s.key, "0", "-1"})
		} else {
			commands = append(commands, []string{"RPUSH", s.key, s.element})
		}
	}
	if commands = append(commands, []string{"EXEC"}); scripted {
		commands = [][]string{slices.Concat([]string{"EVAL", listScript, strconv.Itoa(len(keys))}, keys, elements)}
	}
	var v resp.Value
	for i := 0; i < len(commands) && err == nil; i++ {
		v, err = c.Do(commands[i]...)
	}
	tx.refused = err != nil && executedNothing(err)
	tx.unknown = err != nil && !tx.refused
	for i, reply := range v.Elems {
		for _, e := range reply.Elems {
			tx.steps[i].read = append(tx.steps[i].read, string(e.Str))
		}
	}
	return err
}

// Clients of all members run transactions and scripts on keys of several shards, while
// leaders fail in every way. This is the workload of Jepsen's test of Redis.
func TestTransactionsAreStrictlySerializable(t *testing.T) {
	t.Parallel()
	random := newRandom(t)
	g := process.StartGroup(t, process.Options{Network: process.Proxies, Seed: random.Uint64()})
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()
	var committed, elements atomic.Int64
	histories, begun := make([][]listTransaction, 6), time.Now()
	for i := range histories {
		random := rand.New(rand.NewPCG(random.Uint64(), 0))
		working.Go(func() {
			for process.Sleep(ctx, 10*time.Millisecond) {
				c, err := g.Members[i%len(g.Members)].Dial()
				for err == nil && process.Sleep(ctx, below(random, 5*time.Millisecond)) {
					tx := listTransaction{steps: make([]listStep, 1+random.IntN(4)), start: time.Since(begun)}
					for j := range tx.steps {
						tx.steps[j].key = fmt.Sprint("list", elements.Load()/32+random.Int64N(4)) // the lists stay short
						if random.IntN(2) == 0 {
							tx.steps[j].element = fmt.Sprint(elements.Add(1))
						}
					}
					if err = tx.run(c, random.IntN(2) == 0); err == nil {
						committed.Add(1)
					}
					tx.end = time.Since(begun)
					histories[i] = append(histories[i], tx)
				}
				if c != nil {
					c.Close()
				}
			}
		})
	}
	progress := func() {
		want := committed.Load() + 150
		require.Eventually(t, func() bool { return committed.Load() >= want }, patience, time.Millisecond)
	}
	links := func(c process.Condition) func(*process.Member) error {
		return func(m *process.Member) error { return g.SetLinks([]int{m.Index}, c, c) }
	}
	start := func(m *process.Member) error { return m.Start() }
	for _, fault := range [][2]func(*process.Member) error{
		{func(m *process.Member) error { m.Kill(); return nil }, start},
		{(*process.Member).Pause, (*process.Member).Resume},
		{links(process.Condition{Cut: true}), links(process.Condition{})},
		{func(m *process.Member) error { m.Kill(); return m.LoseDisk() }, start},
	} {
		progress()
		leader := leaderOf(t, g)
		require.NoError(t, fault[0](leader))
		progress()
		require.NoError(t, fault[1](leader))
		require.NoError(t, g.Ready(patiently(t)))
	}
	progress()
	stop()
	working.Wait()

	// One command reads all lists, because an unknown transaction may still take effect.
	var last listTransaction
	for i := range elements.Load()/32 + 4 {
		last.steps = append(last.steps, listStep{key: fmt.Sprint("list", i)})
	}
	require.NoError(t, last.run(dial(t, leaderOf(t, g)), true))
	final := make(map[string][]string)
	for _, s := range last.steps {
		final[s.key] = s.read
	}
	history := slices.Concat(histories...)
	require.NoError(t, checkLists(history, final))
	t.Logf("%d of %d transactions were acknowledged", committed.Load(), len(history))
}
