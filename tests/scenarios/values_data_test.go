//go:build e2e

package scenarios

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// coldKinds has a write and a read for each type. K stands for the key, and V for the value.
var coldKinds = []struct{ name, write, read string }{
	{"string", "SET K V", "GET K"},
	{"dated", "SET K V EX 864000", "GET K"},
	{"hash", "HSET K text V colour red", "HGET K text"},
	{"list", "RPUSH K V last", "LINDEX K 0"},
	{"set", "SADD K V", "SMEMBERS K"},
	{"zset", "ZADD K 1 V", "ZRANGE K 0 -1"},
	{"stream", "XADD K 1-1 text V", "XRANGE K - +"},
	{"json", `JSON.SET K $ {"text":"V"}`, "JSON.GET K"},
}

// coldKeys returns the number of keys: ten times -scenarios.memory, or a few MiB.
func coldKeys() int {
	return max(10*(*memoryMiB<<20)/valueBytes/len(coldKinds)+1, 100) * len(coldKinds)
}

func coldKey(i int) string { return fmt.Sprint(coldKinds[i%len(coldKinds)].name, ":", i) }

// coldValue returns the text of a key, which hardly compresses.
func coldValue(i int) string {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(i))
	random := make([]byte, valueBytes/4*3)
	_, _ = rand.NewChaCha8(seed).Read(random)
	return base64.URLEncoding.EncodeToString(random)
}

func coldCommand(form string, i int) []string {
	words := strings.Fields(form)
	words[1] = coldKey(i)
	for n := 2; n < len(words); n++ {
		if before, after, found := strings.Cut(words[n], "V"); found {
			words[n] = before + coldValue(i) + after
		}
	}
	return words
}

// everyColdKey returns the numbers of the keys from first on, with a stride.
func everyColdKey(first, stride int) (keys []int) {
	for i := first; i < coldKeys(); i += stride {
		keys = append(keys, i)
	}
	return keys
}

// askForKeys sends a command for each key in pipelines, and judges its reply.
func askForKeys(t *testing.T, m *process.Member, keys []int, form func(kind int) string, correct func(i int, reply resp.Value) bool) {
	t.Helper()
	const depth = 256
	c := dial(t, m)
	var out []byte
	for part := range slices.Chunk(keys, depth) {
		out = out[:0]
		for _, i := range part {
			words := coldCommand(form(i%len(coldKinds)), i)
			out = resp.AppendArray(out, len(words))
			for _, word := range words {
				out = resp.AppendBulkString(out, word)
			}
		}
		require.NoError(t, c.SendRaw(string(out), len(part)))
		for _, i := range part {
			reply, err := c.Receive()
			if err != nil || !correct(i, reply) {
				t.Fatalf("%s at %s: reply %.200q, error %v", coldKey(i), m.Name, reply.Str, err)
			}
		}
	}
}

// fillCold writes all keys at a single node, and restarts it, so that none is cached.
func fillCold(t *testing.T, m *process.Member) {
	t.Helper()
	defer timed(t, "the writes")()
	askForKeys(t, m, everyColdKey(0, 1), func(kind int) string { return coldKinds[kind].write }, func(_ int, reply resp.Value) bool { return reply.Err() == nil })
	coolDown(t, m)
}

// spillAll takes a snapshot after a spill that has seen all writes. One SAVE is not enough: it may accept a snapshot
// whose spill began earlier, and which has the last values itself.
func spillAll(t *testing.T, m *process.Member) {
	t.Helper()
	do(t, m, "SAVE")
	do(t, m, "LPUSHX", "absent", "a") // a slot has only one snapshot
	do(t, m, "SAVE")
}

func coolDown(t *testing.T, m *process.Member) {
	t.Helper()
	spillAll(t, m)
	requireWithinLimit(t, m)
	restart(t, m)
}

// requireColdData counts the keys of a member, and reads about 10,000 of them, or all. Most values must be in files.
func requireColdData(t *testing.T, m *process.Member) {
	t.Helper()
	defer timed(t, "the reads")()
	spillAll(t, m)
	require.Greater(t, fieldOf(t, m, "values_file_bytes"), uint64(coldKeys()*valueBytes/10*9))
	require.GreaterOrEqual(t, keysAt(m), coldKeys())
	sample := everyColdKey(0, coldKeys()/10_000|1) // an odd stride meets all kinds
	askForKeys(t, m, sample, func(kind int) string { return coldKinds[kind].read }, func(i int, reply resp.Value) bool { return holds(reply, coldValue(i)) })
}

// holds reports whether some part of a reply contains a text.
func holds(reply resp.Value, text string) bool {
	return strings.Contains(string(reply.Str), text) || slices.ContainsFunc(reply.Elems, func(v resp.Value) bool { return holds(v, text) })
}

func timed(t *testing.T, what string) (end func()) {
	t.Helper()
	begun := time.Now()
	return func() { t.Logf("%s took %v", what, time.Since(begun).Round(100*time.Millisecond)) }
}

// keepWriting overwrites random strings with their own values until stop, so that spills go on meanwhile.
func keepWriting(t *testing.T, m *process.Member, pause time.Duration) (stop func()) {
	t.Helper()
	c, random, ended := dial(t, m), newRandom(t), make(chan error, 1)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		var err error
		for err == nil && process.Sleep(ctx, pause) {
			_, err = c.Do(coldCommand(coldKinds[0].write, random.IntN(coldKeys()/len(coldKinds))*len(coldKinds))...)
		}
		ended <- err
	}()
	return func() {
		cancel()
		require.NoError(t, <-ended)
	}
}
