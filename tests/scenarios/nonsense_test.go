//go:build e2e

package scenarios

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"diskv/datadir/inspect"
	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
	"diskv/tests/support/process/workload"
	"diskv/tests/support/seed"
)

const (
	// maxValue is the members' --max-value-bytes. It is small, so that little
	// data exceeds it.
	maxValue = 64 << 10
	// attackers is the number of concurrent attacks.
	attackers = 6
	// silent is the number of connections that hang in the middle of a command.
	silent = 3000
	// maxResident limits the resident memory of a process.
	maxResident = 256 << 20
)

var nonsenseFor = flag.Duration("scenarios.nonsense", 4*time.Second, "duration of TestNonsense")

// TestNonsense sends random, truncated and oversized commands over thousands of connections.
// A workload on other keys must stay correct, and the members must agree. No process may
// end, and memory and goroutines must return to normal. The test occupies all processors,
// so it runs alone.
func TestNonsense(t *testing.T) {
	g := newGroup(t, "--pprof", "--max-value-bytes", strconv.Itoa(maxValue))
	table, err := dial(t, g.Members[0]).Do("COMMAND")
	require.NoError(t, err)
	commands := commandsOf(table)
	require.Greater(t, len(commands), 30)

	k := newClerk(t, g.Public)
	load := workload.StartTest(t, k.c, 2)
	load.AwaitWrites(100)
	var goroutines []int
	for _, m := range g.Members {
		goroutines = append(goroutines, goroutinesOf(t, m))
	}

	first := seed.Of(t)
	generatorOf := func(i int) *generator {
		return &generator{rng: rand.New(rand.NewPCG(first, uint64(i))), commands: commands}
	}
	hanging := halfOpen(generatorOf(attackers), g.Public, min(silent, filesLeft()))
	end := time.Now().Add(*nonsenseFor)
	var attacking sync.WaitGroup
	var mu sync.Mutex
	frames := 0
	for i := range attackers {
		attacking.Go(func() {
			n := attack(generatorOf(i), g.Public, end)
			mu.Lock()
			defer mu.Unlock()
			frames += n
		})
	}
	attacking.Wait()
	for _, conn := range hanging {
		_ = conn.Close()
	}
	load.AwaitWrites(50)
	load.Verify()
	t.Logf("%d frames, and %d connections that hung; %d writes of the workload", frames, len(hanging), load.Writes())
	require.Greater(t, frames, 1000)

	for i, m := range g.Members {
		require.True(t, m.Running(), "member %d", i)
		resident := residentOf(t, m)
		t.Logf("member %d: %d MiB, %d goroutines", i, resident>>20, goroutinesOf(t, m))
		require.Less(t, resident, int64(maxResident), "member %d", i)
		require.NoError(t, process.Await(t.Context(), "the end of the clients' goroutines", func() error {
			if goroutinesOf(t, m) <= goroutines[i]+10 {
				return nil
			}
			stacks, _ := m.Get("/debug/pprof/goroutine?debug=1")
			return fmt.Errorf("%s had %d goroutines before, and now:\n%s", m.Name, goroutines[i], stacks)
		}))
	}
	require.Eventually(t, func() bool {
		// The leader hides expired keys by its own clock, and followers by the
		// time of the newest batch.
		if k.put("tick", "") != nil || g.Converged(patiently(t)) != nil {
			return false
		}
		first, err := digest(g.Members[0])
		if err != nil {
			return false
		}
		for _, m := range g.Members[1:] {
			if d, err := digest(m); err != nil || d != first {
				return false
			}
		}
		return true
	}, patience, 100*time.Millisecond, "the members hold the same")

	var checks []*inspect.Check
	for _, m := range g.Members {
		status, err := m.Stop(patiently(t))
		require.NoError(t, err)
		require.Zero(t, status)
		check, err := inspect.Verify(m.Dir, nil)
		require.NoError(t, err)
		require.Equal(t, inspect.OK, check.Verdict)
		checks = append(checks, check)
	}
	// BGSAVE commands in the nonsense truncate the logs, so the logs may have
	// no slot in common.
	fault, _, err := inspect.Compare(checks, nil)
	require.NoError(t, err)
	require.Nil(t, fault)
}

// filesLeft returns the number of connections that this process may open.
func filesLeft() int {
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) != nil {
		return 500
	}
	return max(int(min(files.Cur, 1<<20))-200, 0)
}

var goroutinesLine = regexp.MustCompile(`(?m)^go_goroutines (\d+)$`)

func goroutinesOf(t *testing.T, m *process.Member) int {
	t.Helper()
	text, err := m.Get("/metrics")
	require.NoError(t, err)
	found := goroutinesLine.FindStringSubmatch(text)
	require.NotNil(t, found)
	n, err := strconv.Atoi(found[1])
	require.NoError(t, err)
	return n
}

// residentOf returns the resident memory of a process in bytes.
func residentOf(t *testing.T, m *process.Member) int64 {
	t.Helper()
	b, err := os.ReadFile("/proc/" + strconv.Itoa(m.PID()) + "/statm")
	require.NoError(t, err)
	pages, err := strconv.ParseInt(strings.Fields(string(b))[1], 10, 64)
	require.NoError(t, err)
	return pages * int64(os.Getpagesize())
}

// digest returns a digest of all keys, values and expiry times of a member.
func digest(m *process.Member) (string, error) {
	c, err := m.Dial()
	if err != nil {
		return "", err
	}
	defer c.Close()
	if _, err := c.Do("READONLY"); err != nil {
		return "", err
	}
	var lines []string
	for cursor := "0"; ; {
		v, err := c.Do("SCAN", cursor, "COUNT", "1000")
		if err != nil {
			return "", err
		}
		if len(v.Elems) != 2 {
			return "", errors.New("no reply of SCAN")
		}
		for _, key := range v.Elems[1].Elems {
			value, err := contentOf(c, string(key.Str))
			if err != nil {
				return "", err
			}
			ttl, err := c.Do("PTTL", string(key.Str))
			if err != nil {
				return "", err
			}
			lines = append(lines, fmt.Sprintf("%q %q %v", key.Str, resp.AppendValue(nil, value), ttl.Int >= 0))
		}
		if cursor = string(v.Elems[0].Str); cursor == "0" {
			break
		}
	}
	slices.Sort(lines)
	return fmt.Sprintf("%d keys, %x", len(slices.Compact(lines)), sha256.Sum256(fmt.Append(nil, slices.Compact(lines)))), nil
}

// contentOf returns the whole value of a key of any type.
func contentOf(c *process.Conn, key string) (resp.Value, error) {
	kind, err := c.Do("TYPE", key)
	if err != nil {
		return kind, err
	}
	read, collection := map[string][]string{
		"hash": {"HGETALL", key}, "set": {"SMEMBERS", key}, "list": {"LRANGE", key, "0", "-1"},
		"zset": {"ZRANGE", key, "0", "-1", "WITHSCORES"}, "stream": {"XRANGE", key, "-", "+"},
		"ReJSON-RL": {"JSON.GET", key}, "MBbloom--": {"DUMP", key},
	}[string(kind.Str)]
	if !collection {
		read = []string{"GET", key}
	}
	return c.Do(read...)
}
