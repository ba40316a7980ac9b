package kv_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/shard"
)

func TestEmptyKeyCostsTheSameAfterARestore(t *testing.T) {
	m := newMachine(t)
	m.do(`SET "" ""`)
	other := newMachine(t)
	other.store = copyOf(t, m.store)
	other.slot = m.slot
	big := bytes.Repeat([]byte("x"), 8<<20)
	tx := kv.TransactionArgs(nil, nil, [][][]byte{{[]byte("APPEND"), nil, nil}, {[]byte("APPEND"), nil, big}})
	a, b := m.doArgs(tx), other.doArgs(tx)
	require.Len(t, a, len(b))
}

func TestForgottenSessionDoesNotComeBack(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, 8000), give(2, 12000, 12500))
	a, b := divided(t, c)
	x := kv.NewSessionID(a.now, 7)
	require.Equal(t, ":1\r\n", a.do(once(x, 1, "foo", "INCR foo")))
	require.Equal(t, ":1\r\n", b.do(once(x, 2, "bar", "INCR bar")))
	kv.Forget(b.store, x)
	require.Contains(t, b.do(once(x, 2, "bar", "INCR bar")), "SESSIONEXPIRED")
	a.take(c[3], nil)
	b.take(c[3], nil)
	b.pull(a, 1<<20)
	require.Contains(t, b.do(once(x, 2, "bar", "INCR bar")), "SESSIONEXPIRED")
}

func TestExpiredMarkIsTheSameAfterARestore(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, 8000), give(3, 0, 8000), give(2, 12000, 12500))
	a, b := divided(t, c)
	b.sleep(10 * time.Minute)
	x := kv.NewSessionID(b.now, 7)
	require.Equal(t, ":1\r\n", b.do(once(x, 1, "bar", "INCR bar")))
	kv.Forget(b.store, x)
	b.sleep(61 * time.Minute)
	b.begin()
	a.take(c[3], nil)
	b.take(c[3], nil)
	b.freeze(3, 3, 0)
	b.apply(kv.MigrationFormat.AppendRelease(nil, 3, 3))
	a.sleep(62 * time.Minute) // 9 minutes behind
	a.take(c[4], nil)
	b.take(c[4], nil)
	restored := newGroup(t, 2)
	restored.store, restored.slot, restored.now = copyOf(t, b.store), b.slot, b.now
	b.pull(a, 1<<20)
	restored.pull(a, 1<<20)
	y := kv.NewSessionID(epoch+int64(9*time.Minute), 9)
	require.Equal(t, restored.do(once(y, 1, "foo", "INCR foo")), b.do(once(y, 1, "foo", "INCR foo")))
}

func TestSessionThatAnotherGroupHasForgotten(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 0, 8000), give(2, 12000, 12500))
	a, b := divided(t, c)
	x := kv.NewSessionID(a.now, 7)
	require.Equal(t, ":1\r\n", b.do(once(x, 1, "bar", "INCR bar")))
	a.sleep(time.Second)
	b.sleep(time.Second)
	require.Equal(t, ":1\r\n", a.do(once(x, 2, "foo", "INCR foo")))
	kv.Forget(a.store, x)
	a.take(c[3], nil)
	b.take(c[3], nil)
	b.pull(a, 1<<20)
	for range 2 {
		require.Contains(t, b.do(once(x, 2, "foo", "INCR foo")), "SESSIONEXPIRED")
		kv.RequireInvariants(t, b.store)
		b.store = copyOf(t, b.store)
	}
}

// divided returns two groups after the second has taken its shards of the second config.
func divided(t *testing.T, c []*shard.Config) (a, b *machine) {
	t.Helper()
	a, b = newGroup(t, 1), newGroup(t, 2)
	a.take(c[1], c[0])
	a.take(c[2], nil)
	b.take(c[2], c[1])
	b.pull(a, 1<<20)
	a.apply(kv.MigrationFormat.AppendRelease(nil, 2, 2))
	return a, b
}
