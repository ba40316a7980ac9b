package generic_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
	"diskv/tests/support/size"
)

func TestObjectSubcommands(t *testing.T) {
	m := kvtest.New(t)
	m.Do("SET k v")
	require.Equal(t, ":0\r\n", m.Do("OBJECT IDLETIME k"))
	m.Do("APPEND k w")
	require.Equal(t, "$3\r\nraw\r\n", m.Do("OBJECT ENCODING k"))
	m.Expect(`EVAL "return redis.call('object','encoding','k')" 0`, "embstr", "SETRANGE k 0 12", ":2", "OBJECT ENCODING k", "raw")
	m.Do("PEXPIRE k 10")
	m.Sleep(10 * time.Millisecond)
	require.Equal(t, "_\r\n", m.Do("OBJECT ENCODING k"))
}

// The test compares the estimate with the growth of the heap.
func TestMemoryUsageApproximatesKeySize(t *testing.T) {
	keys := size.Pick(10_000, 30_000)
	heap := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, options := range []string{"", " EX 100"} {
		s := kv.New()
		s.Begin(1, kvtest.Epoch)
		before := heap()
		for i := range keys {
			c := kv.Command{Args: kvtest.Args(t, fmt.Sprintf("SET {k}%09d %s%s", i*7919%keys, strings.Repeat("x", 100), options))}
			s.Apply(nil, c.Append(nil))
		}
		taken := float64(heap()-before) / float64(keys)
		reply, ok := kvtest.Query(t, s, kvtest.Epoch, "MEMORY USAGE {k}000000001")
		require.True(t, ok)
		require.InEpsilon(t, taken, kvtest.Read(t, []byte(reply)).Int, 0.15, "%q: %.0f bytes a key are taken", options, taken)
		runtime.KeepAlive(s)
	}
}

func TestKeysOfOneShard(t *testing.T) {
	m := kvtest.New(t)
	id := shard.Of([]byte("tag"))
	count := fmt.Sprintf("CLUSTER COUNTKEYSINSLOT %d", id)
	require.Equal(t, ":0\r\n", m.Do(count))
	m.Do("MSET {tag}2 v {tag}1 v {tag}3 v")
	m.Do("SET other v")
	require.Equal(t, ":3\r\n", m.Do(count))
	require.Equal(t, "*2\r\n$6\r\n{tag}1\r\n$6\r\n{tag}2\r\n", m.Do(fmt.Sprintf("CLUSTER GETKEYSINSLOT %d 2", id)))
	require.Equal(t, "*0\r\n", m.Do(fmt.Sprintf("CLUSTER GETKEYSINSLOT %d 0", id)))
	m.Do("PEXPIRE {tag}1 10")
	m.Sleep(10 * time.Millisecond)
	_, ok := kvtest.Query(t, m.Store, m.Now, count)
	require.False(t, ok, "log time does not say yet that the key is gone")
	_, ok = kvtest.Query(t, m.Store, m.Now, fmt.Sprintf("CLUSTER GETKEYSINSLOT %d 10", id))
	require.False(t, ok)
	require.Equal(t, ":2\r\n", m.Do(count))
	require.Equal(t, "*2\r\n$6\r\n{tag}2\r\n$6\r\n{tag}3\r\n", m.Do(fmt.Sprintf("CLUSTER GETKEYSINSLOT %d 10", id)))

	s := kv.NewSharded(1)
	s.Begin(1, kvtest.Epoch)
	reply, ok := kvtest.Query(t, s, kvtest.Epoch, count)
	require.True(t, ok)
	require.Equal(t, ":0\r\n", reply, "a shard that is served elsewhere has no keys here")
}

func TestKeysOfOneShardAreBounded(t *testing.T) {
	m := kvtest.New(t)
	long := strings.Repeat("x", 50<<10)
	for i := range 30 {
		m.Do(fmt.Sprintf("SET {tag}%d%s v", i, long))
	}
	v := kvtest.Read(t, []byte(m.Do(fmt.Sprintf("CLUSTER GETKEYSINSLOT %d 1000", shard.Of([]byte("tag"))))))
	require.Len(t, v.Elems, 21, "a little more than 1 MiB")
}
