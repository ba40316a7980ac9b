package kv_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

const OutOfMemory = "-OOM command not allowed when used memory > 'maxmemory'.\r\n"

// Above the limit of a batch, the store refuses commands that may grow the
// state, and executes all others.
func TestMemoryLimit(t *testing.T) {
	m := newMachine(t)
	id := kv.NewSessionID(m.now, 7)
	m.do("SET {k}a " + strings.Repeat("v", 1000))
	used := m.store.Memory()
	require.Greater(t, used, int64(1000))
	m.store.LimitMemory(used)
	require.Equal(t, "+OK\r\n", m.do("SET {k}b 1"), "up to the limit")

	for _, line := range []string{"SET {k}c 1", "INCR {k}b", "APPEND {k}a x", "MSET {k}a 1", "COPY {k}a {k}c", once(id, 1, "{k}b", "INCR {k}b"), "DISKV.EXEC {k} 0 2 incr {k}b"} {
		require.Equal(t, OutOfMemory, m.do(line), line)
	}
	require.Zero(t, m.store.Sessions(), "a refused operation may be repeated")
	require.Equal(t, "$1\r\n1\r\n", m.do("GET {k}b"))
	require.Equal(t, ":1\r\n", m.do("EXPIRE {k}b 10"))
	require.Equal(t, "+OK\r\n", m.do("RENAME {k}b {k}c"))
	require.Equal(t, ":1\r\n", m.do("DEL {k}c"))
	require.Equal(t, ":1\r\n", m.do(once(id, 1, "{k}a", "DEL {k}a")))
	require.Equal(t, "+OK\r\n", m.do("SET {k}a v"), "there is room again")
}

// The size of the state does not depend on the commands that led to it.
func TestMemoryOfTheSameState(t *testing.T) {
	a, b := newMachine(t), newMachine(t)
	empty := a.store.Memory()
	for _, line := range []string{"SET k 12", "APPEND k 34", "PEXPIRE k 1000000", "SET gone v", "DEL gone"} {
		a.do(line)
	}
	for _, line := range []string{"SET other v", "DEL other", "SET k x", "PERSIST k", "SET k 1234 PX 1000000"} {
		b.do(line)
	}
	require.Equal(t, a.store.Memory(), b.store.Memory())
	require.Equal(t, a.store.Memory(), copyOf(t, a.store).Memory())
	a.do("FLUSHALL")
	require.InDelta(t, empty, a.store.Memory(), 100, "what remains are marks of shards that have lost keys")
}

// The store refuses a whole chunk for lack of memory, and accepts it later.
func TestArrivingShardsWaitForRoom(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, shard.Count-1))
	a, b := newGroup(t, 1), newGroup(t, 2)
	a.take(c[1], c[0])
	a.do("SET k " + strings.Repeat("v", 10_000))
	a.take(c[2], nil)
	a.freeze(2, 2, 0)
	b.take(c[2], c[1])
	o, ok := a.store.Shards().Outgoing(2, 2, 0)
	require.True(t, ok)
	chunk, err := o.Chunk(nil, 1<<20)
	require.NoError(t, err)
	install := kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)

	before := b.store.Memory()
	b.store.LimitMemory(before / 2)
	require.Equal(t, "-OOM incoming shards need more memory than the group has left\r\n", b.apply(install))
	require.Equal(t, before, b.store.Memory())
	b.store.LimitMemory(before * 9 / 10)
	require.Equal(t, "+OK\r\n", b.apply(install), "a part of the limit is reserved for them")
	require.Greater(t, b.store.Memory(), before+10_000)
	require.Equal(t, OutOfMemory, b.do("SET k 1"))
	require.Equal(t, ":1\r\n", b.do("DEL k"))
}

// Scripts, evicting writes, shards and copies all pass the limit through the same check.
func TestLittleMemoryIsLeftAboveTheLimit(t *testing.T) {
	const limit = 1 << 30
	m := kvtest.New(t)
	m.Store.RaiseLevel(release.RoomForData)
	m.Expect("DISKV.SETTINGS maxmemory-policy allkeys-lru", "+OK", "SETRANGE big 4194303 x", ":4194304")
	m.Store.LimitMemory(limit)
	for i := 0; m.Do(fmt.Sprint("COPY big ", i)) != OutOfMemory; i++ { // the copies share their pages
		require.Less(t, i, 400)
	}
	require.InDelta(t, limit+limit/16, m.Store.Memory(), 5<<20)
}

func TestDropKeysFreesTheMemory(t *testing.T) {
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	m := kvtest.New(t).Raised()
	m.Expect("DISKV.SETTINGS maxmemory-policy allkeys-lru", "+OK")
	m.Do(`EVAL "for i = 1, 400 do redis.call('set', i, string.rep('v', 50000), 'ex', 100) end" 0`)
	require.NotNil(t, m.Store.Eviction(1<<20, m.Now))
	before := live()
	m.Store.DropKeys()
	require.Greater(t, before-live(), int64(19<<20))
	require.Zero(t, m.Store.Keys())
	require.Equal(t, "allkeys-lru", m.Store.Policy())
}
