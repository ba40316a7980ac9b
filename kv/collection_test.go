package kv_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// fillHash sets the fields 0 to n-1, in steps of 1000.
func (m *machine) fillHash(key string, n int, value string) {
	m.t.Helper()
	for i := 0; i < n; i += 1000 {
		command := args(m.t, "HSET "+key)
		for j := range 1000 {
			command = append(command, fmt.Append(nil, i+j), []byte(value))
		}
		require.Equal(m.t, ":1000\r\n", m.doArgs(command))
	}
}

// A restored member has trees of another shape. Nothing may depend on that.
func TestRestoredDictionariesBehaveAlike(t *testing.T) {
	a, b := newMachine(t), newMachine(t)
	rnd, model := rand.New(rand.NewPCG(1, 1)), map[string]string{}
	for i := range 2400 {
		name, value := fmt.Sprint(rnd.IntN(2000)), strings.Repeat("v", 1<<rnd.IntN(12))
		line := []string{"SADD s " + name + " x" + name + " -" + name, "SPOP s", "HDEL h " + name, "HSET h " + name + " " + value}[i%4]
		switch i % 4 {
		case 2:
			delete(model, name)
		case 3:
			model[name] = value
		}
		if i%100 == 0 {
			b.store = copyOf(t, b.store)
		}
		lead := a.store.Work() - b.store.Work()
		require.Equal(t, a.do(line), b.do(line))
		require.Equal(t, lead, a.store.Work()-b.store.Work())
		require.Equal(t, a.store.Effects(), b.store.Effects())
		require.Equal(t, a.store.Memory(), b.store.Memory())
	}
	require.Equal(t, a.store.Digest(), b.store.Digest())
	got := map[string]string{}
	for pair := range slices.Chunk(read(t, []byte(a.do("HGETALL h"))).Elems, 2) {
		got[string(pair[0].Str)] = string(pair[1].Str)
	}
	require.Equal(t, model, got)
}

func TestCollectionLargerThanAChunkMigrates(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	a, b := newGroup(t, 1), newGroup(t, 2)
	a.take(c[1], c[0])
	a.fillHash("{t}h", 3000, strings.Repeat("v", 1000))
	a.do("EXPIRE {t}h 100")
	a.do("SADD {t}s 1 2")
	want := a.do("HGETALL {t}h")
	a.take(c[2], nil)
	a.freeze(2, 2, 0)
	b.take(c[2], c[1])
	o, _ := copyOf(t, a.store).Shards().Outgoing(2, 2, 0)
	chunks := 0
	for ; len(b.store.Migration().Incoming) > 0; chunks++ {
		require.Contains(t, b.do("HLEN {t}h"), "WRONGSHARD")
		chunk, err := o.Chunk(b.store.Migration().Incoming[0].Cursor, kv.MaxChunk)
		require.NoError(t, err)
		require.LessOrEqual(t, len(chunk), kv.MaxChunk)
		require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
		memory := b.store.Memory()
		b.store = copyOf(t, b.store) // a restart in the middle of the value
		require.Equal(t, memory, b.store.Memory())
	}
	require.Greater(t, chunks, 2)
	require.Equal(t, want, b.do("HGETALL {t}h"))
	require.Equal(t, ":100\r\n:2\r\n", b.do("TTL {t}h")+b.do("SCARD {t}s"))
}

func TestAChunkHasABoundedNumberOfEntries(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	a := newGroup(t, 1)
	a.take(c[1], c[0])
	a.fillHash("h", 30_000, "v")
	a.take(c[2], nil)
	a.freeze(2, 2, 0)
	o, _ := a.store.Shards().Outgoing(2, 2, 0)
	chunksAt := func(level release.Level) (chunks int) {
		b := newGroup(t, 2)
		b.take(c[2], c[1])
		for ; len(b.store.Migration().Incoming) > 0; chunks++ {
			chunk, err := o.ChunkAt(level, b.store.Migration().Incoming[0].Cursor, kv.MaxChunk)
			require.NoError(t, err)
			require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
		}
		require.Equal(t, ":30000\r\n", b.do("HLEN h"))
		return chunks
	}
	require.Equal(t, 1, chunksAt(release.BoundedChunks-1))
	require.GreaterOrEqual(t, chunksAt(release.BoundedChunks), 3)
}

func TestImageWithoutAPartIsRefused(t *testing.T) {
	m := newMachine(t)
	m.fillHash("h", 1000, strings.Repeat("v", 400))
	all := records(t, m.store.Image())
	require.Greater(t, len(all), 4)
	for i := range all {
		_, err := restore(slices.Delete(slices.Clone(all), i, i+1))
		require.ErrorIs(t, err, kv.ErrRecord)
	}
}

// An image shares the hash, and no command copies or visits all of it.
func TestLargeHashCostsNoPause(t *testing.T) {
	// One pass over the fields would exceed both bounds below several times.
	m, n := newMachine(t), 150_000
	m.fillHash("h", n, "old")
	image := m.store.Image()
	for _, line := range []string{"HSET h 7 new", "HDEL h 8", "EXPIRE h 9", "COPY h c", "RENAME h r", "DEL r c"} {
		var before, after runtime.MemStats
		command, work := kv.Command{Args: args(t, line)}, m.store.Work()
		runtime.ReadMemStats(&before)
		require.NotContains(t, string(m.store.Apply(nil, command.Append(nil))), "-")
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(256<<10), line)
		require.Less(t, m.store.Work()-work, int64(20_000), line)
	}
	var err error
	m.store, err = restore(records(t, image))
	require.NoError(t, err)
	require.Equal(t, fmt.Sprintf("$3\r\nold\r\n:%d\r\n", n), m.do("HGET h 7")+m.do("HLEN h"))
}

func TestCursorOfACollectionOutlivesItsMember(t *testing.T) {
	m := newMachine(t)
	m.fillHash("h", 1000, "v")
	seen := map[string]int{}
	for cursor := "00"; cursor != "0"; m.store = copyOf(t, m.store) {
		page := read(t, []byte(m.do("HSCAN h "+cursor+" COUNT 50"))).Elems
		for pair := range slices.Chunk(page[1].Elems, 2) {
			seen[string(pair[0].Str)]++
		}
		cursor = string(page[0].Str)
		m.do("HDEL h " + string(page[1].Elems[0].Str))
		m.do("HSET h new" + cursor + " v")
	}
	for i := range 1000 {
		require.Equal(t, 1, seen[fmt.Sprint(i)])
	}
}

// Copies share memory only until a restart.
func TestCopiesOfACollectionStayWithinTheMemoryLimit(t *testing.T) {
	m := newMachine(t)
	m.fillHash("h", 1000, "value")
	m.store.LimitMemory(3 * m.store.Memory())
	require.Contains(t, m.do(`EVAL "for i=1,99 do redis.call('COPY', 'h', i) end" 0`), "OOM")
	require.Equal(t, ":1\r\n", m.do("DBSIZE"))
	require.Equal(t, ":1\r\n", m.do("COPY h c"))
}

func TestManyElementsInOneCommand(t *testing.T) {
	m := newMachine(t)
	numbers := func(line string, n int) [][]byte {
		command := args(t, line)
		for i := range n {
			command = append(command, fmt.Append(nil, i))
		}
		return command
	}
	require.Equal(t, ":100000\r\n", m.doArgs(numbers("SADD s 7", 100_000)))
	m.doArgs(numbers("SADD few", 1000))
	slot := m.do("DISKV.SLOT few")
	require.Equal(t, ":0\r\n", m.doArgs(numbers("SADD few", 1000)))
	require.Equal(t, slot, m.do("DISKV.SLOT few"))

	// Each name ends with its own CRC32C, so both have the same hash.
	const a, b = ` "a\x30\x43\xd0\xc1" `, ` "b\xc4\xb0\x80\xd2" `
	m.do("HSET h 0 old kept k")
	require.Equal(t, ":1001\r\n", m.doArgs(numbers("HSET h 2 early"+b+"x"+a+"a"+b+"b", 2000)))
	require.Equal(t, strings.Fields("*5 $1 1 $1 3 $1 k $1 a $1 b"), strings.Fields(m.do("HMGET h 0 2 kept"+a+b)))
}

func TestSharedRangesStayWithinTheMemoryLimit(t *testing.T) {
	m := newMachine(t)
	m.do(`EVAL "for i=1,200 do redis.call('ZADD', 'z', i, i..('v'):rep(999)) end" 0`)
	m.store.LimitMemory(3 * m.store.Memory())
	require.Contains(t, m.do(`EVAL "for i=1,999 do redis.call('ZRANGESTORE', i, 'z', 0, -1) end" 0`), "OOM")
	require.Equal(t, ":1\r\n", m.do("DBSIZE"))
	require.Equal(t, ":200\r\n", m.do("ZRANGESTORE c z 0 -1"))
}

func TestMovesToLongKeysStayWithinTheReserve(t *testing.T) {
	m := newMachine(t)
	m.do(`EVAL "for i=1,99 do redis.call('SADD', 's', i) redis.call('SET', i, i) end" 0`)
	m.store.LimitMemory(1)
	for _, move := range []string{"'SMOVE', 's', long..i, i", "'RENAME', i, long..i"} {
		require.Contains(t, m.do(`EVAL "local long=('k'):rep(60000) for i=1,99 do redis.call(`+move+`) end" 0`), "OOM")
	}
	require.Equal(t, ":1\r\n+OK\r\n", m.do("SMOVE s t 1")+m.do("RENAME 1 one"))
}

func TestLargeValuesCostMoreWork(t *testing.T) {
	m := newMachine(t)
	m.do(`EVAL "for i=1,99 do redis.call('RPUSH', 'a', i) redis.call('RPUSH', 'b', ('v'):rep(600)) end" 0`)
	m.doArgs(append(args(t, "RPUSH c"), slices.Repeat(args(t, "1"), 1<<16)...))
	work := func(line string) int64 {
		before := m.store.Work()
		m.do(line)
		return m.store.Work() - before
	}
	require.Greater(t, work("LPOS b x"), 2*work("LPOS a x"))
	require.Greater(t, work("LINDEX c 0"), work("LINDEX a 0"))
}

func TestEveryTypeMigratesInParts(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	a, b := newGroup(t, 1), newGroup(t, 2)
	a.take(c[1], c[0])
	a.do("XGROUP CREATE {t}empty g 7 MKSTREAM")
	a.do("XGROUP CREATE {t}x g 0 MKSTREAM")
	for i := range 200 {
		for _, line := range []string{"XADD {t}x * f %d", "XREADGROUP GROUP g %d STREAMS {t}x >", "ZADD {t}z 1 %d", `RPUSH {t}l "" %d`, "SADD {t}s %d", "SETBIT {t}b 1%d00 1"} {
			require.NotRegexp(t, "^-", a.do(fmt.Sprintf(line, i)))
		}
	}
	digest, info := a.store.Image().DataDigest(), a.do("XINFO STREAM {t}x FULL COUNT 0")
	a.take(c[2], nil)
	a.freeze(2, 2, 0)
	b.now *= 2
	b.take(c[2], c[1])
	o, _ := a.store.Shards().Outgoing(2, 2, 0)
	for ; len(b.store.Migration().Incoming) > 0; b.store = copyOf(t, b.store) {
		chunk, err := o.Chunk(b.store.Migration().Incoming[0].Cursor, 2<<10)
		require.NoError(t, err)
		require.Equal(t, "+OK\r\n", b.apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)))
	}
	require.Equal(t, digest, b.store.Image().DataDigest())
	require.Equal(t, info, b.do("XINFO STREAM {t}x FULL COUNT 0"))
}
