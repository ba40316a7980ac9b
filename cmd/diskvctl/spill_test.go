package main

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/cmd/internal/cli"
	"diskv/internal/release"
	"diskv/server"
	"diskv/tests/support/bubble"
	"diskv/tests/support/inproc"
)

func littleMemory(o *server.Options) { o.MaxMemoryBytes = 4 << 20 }

// jobQueue is a list of numbered jobs.
type jobQueue struct {
	*client.Client
	db             int
	key            string
	pushed, popped int
}

func numberedJob(n int) string { return fmt.Sprintf("%-4000d", n) }

func (q *jobQueue) do(t *testing.T, words ...string) (client.Value, error) {
	t.Helper()
	cmd := client.Update(words...)
	cmd.DB = q.db
	return q.Do(t.Context(), cmd)
}

func (q *jobQueue) push(t *testing.T) error {
	t.Helper()
	_, err := q.do(t, "LPUSH", q.key, numberedJob(q.pushed))
	if err == nil {
		q.pushed++
	}
	return err
}

func (q *jobQueue) pop(t *testing.T) {
	t.Helper()
	v, err := q.do(t, "RPOP", q.key)
	assert.Equal(t, numberedJob(q.popped), string(v.Str), "error: %v", err)
	q.popped++
}

func fullQueue(t *testing.T, g *inproc.Group, db int, key string) *jobQueue {
	t.Helper()
	q := &jobQueue{Client: openClient(t, g), db: db, key: key}
	var err error
	for err == nil {
		err = q.push(t)
	}
	require.ErrorContains(t, err, "OOM")
	return q
}

// advisedSpill returns the arguments of the command that status prints. They must have no space or quote of their own.
func advisedSpill(t *testing.T, do func(...string) outcome) []string {
	t.Helper()
	advice := regexp.MustCompile(`\nnext: .* diskvctl (--addr \S+ spill .*)\n$`)
	line := advice.FindStringSubmatch(awaitStatus(t, do, advice.String()).stdout)[1]
	return strings.Fields(strings.ReplaceAll(line, "'", ""))
}

func groupSetting(t *testing.T, g *inproc.Group, name string) string {
	t.Helper()
	v, err := openClient(t, g).Ask(t.Context(), g.Addrs[g.Leader()], "CONFIG", "GET", name)
	require.NoError(t, err)
	return string(v.Elems[1].Str)
}

func TestTheAdvisedSpillRelievesAFullGroupBesideItsWorkers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 3, littleMemory)
		do := at(t, g.Addrs...)
		q := fullQueue(t, g, 2, "-celery\x06\x163\x00")
		args := advisedSpill(t, do)
		var working sync.WaitGroup
		working.Go(func() {
			for range 50 {
				_ = q.push(t) // refused until the first blocks exist
				q.pop(t)
			}
		})
		require.Contains(t, succeeds(t, ctl(t, args...)), "the group takes writes")
		working.Wait()
		for range q.pushed {
			require.NoError(t, q.push(t))
		}
		require.Contains(t, ctl(t, args...).stderr, "choose one with CONFIG SET max-list-bytes")
		g.Do(g.Leader(), "CONFIG", "SET", "max-list-bytes", "1mb")
		again := ctl(t, append([]string{"--json"}, args...)...)
		require.Contains(t, again.stderr, "still takes no pushes")
		result := parse[spilledList](t, again)
		require.EqualValues(t, q.pushed-q.popped, result.Length)
		require.Greater(t, result.Sealed, result.Bytes*9/10)
		awaitStatus(t, do, "nothing to do")
		for q.popped < q.pushed {
			q.pop(t)
		}
	})
}

func TestSpillChangesOnlyTheGroupOfItsKey(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		masters := inproc.StartShardmasters(t, 1)
		one, two := inproc.StartSharded(t, masters, 1, 1, littleMemory), inproc.StartSharded(t, masters, 2, 1, littleMemory)
		do := at(t, masters.Addrs...)
		succeeds(t, do("shard", "join", "1", one.Addrs[0]))
		succeeds(t, do("shard", "join", "2", two.Addrs[0]))
		q := fullQueue(t, one, 0, "jobs")
		full, other := one, two
		if advisedSpill(t, do)[1] == two.Addrs[0] {
			full, other = two, one
		}
		full.Do(0, "CONFIG", "SET", "list-spill-bytes", "100000")
		succeeds(t, at(t, other.Addrs...)("spill", "jobs"))
		require.NoError(t, q.push(t))
		require.Equal(t, "100000", groupSetting(t, full, "list-spill-bytes"))
		require.Equal(t, "no", groupSetting(t, other, "values-on-disk"))
	})
}

func TestAnInterruptedSpillGoesOn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 1, littleMemory)
		q := fullQueue(t, g, 0, "jobs")
		g.Do(0, "CLIENT", "PAUSE", "60000", "WRITE")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var stderr bytes.Buffer
		run(ctx, []string{"--addr", g.Addrs[0], "spill", "jobs"}, noEnv, nil, new(bytes.Buffer), &stderr)
		g.Do(0, "CLIENT", "UNPAUSE")
		require.Contains(t, stderr.String(), "the same command goes on")
		result := parse[spilledList](t, at(t, g.Addrs...)("--json", "spill", "jobs"))
		require.EqualValues(t, q.pushed, result.Length)
		require.Greater(t, result.Sealed, result.Bytes*3/4)
	})
}

func TestSpillRefusesWhereItCannotHelp(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 1, littleMemory)
		do := at(t, g.Addrs...)
		g.Do(0, "HSET", "bull:mail:meta", "version", "5")
		g.Do(0, "RPUSH", "short", "job")
		fullQueue(t, g, 0, "bull:mail:wait")
		require.NotContains(t, awaitStatus(t, do, "It belongs to BullMQ").stdout, "spill")
		fails(t, cli.ExitFailure, "nothing was changed: the list belongs to BullMQ", do("spill", "bull:mail:wait"))
		fails(t, cli.ExitFailure, "is a hash", do("spill", "bull:mail:meta"))
		fails(t, cli.ExitFailure, "look for a larger one", do("spill", "short"))
		fails(t, exitNotFound, "needs --escaped", do("spill", `celery\x06`))
		fails(t, cli.ExitUsage, "write a byte as", do("spill", "--escaped", `a\`))
		g.Do(0, "CONFIG", "SET", "maxmemory", "1mb")
		fails(t, cli.ExitFailure, "CONFIG SET maxmemory 0", do("spill", "--force", "bull:mail:wait"))
		require.Equal(t, "no", groupSetting(t, g, "values-on-disk"))
		require.Equal(t, "0", groupSetting(t, g, "list-spill-bytes"))

		g.Do(0, "CONFIG", "SET", "maxmemory", "0")
		g.Do(0, "ACL", "SETUSER", "oncall", "on", ">p", "~*", "+info", "+diskv.routes", "+scan", "+type", "+ltrim", "+config|get", "+config|set")
		login := func(name string) (string, bool) { return "p", name == "DISKV_PASSWORD" }
		succeeds(t, ctlWith(t, login, "", "--addr", g.Addrs[0], "--user", "oncall", "spill", "--force", "bull:mail:wait"))

		old := inproc.StartSteady(t, 1, inproc.Supporting(release.Seventh))
		old.Do(0, "RPUSH", "jobs", "job")
		fails(t, cli.ExitFailure, "diskvctl upgrade finish", at(t, old.Addrs...)("spill", "jobs"))
	})
}

func TestSpillSaysThatOtherDataStillFillsTheGroup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := inproc.StartSteady(t, 1, littleMemory)
		g.Do(0, "RPUSH", "jobs", numberedJob(0), numberedJob(1))
		g.Do(0, "CONFIG", "SET", "list-spill-bytes", "4kb")
		g.Do(0, "SETRANGE", "large", "2200000", "x")
		fails(t, exitUnhealthy, "still refuses writes", at(t, g.Addrs...)("spill", "jobs"))
	})
}
