package kv

import (
	"bytes"
	"fmt"
	"math/bits"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/keyspace"
	"diskv/tests/support/size"
)

// A prefetch changes neither the state nor a reply, even if a command is
// malformed.
func TestPrefetchChangesNothing(t *testing.T) {
	encode := func(session SessionID, args ...string) []byte {
		c := Command{Session: session}
		if session.IsValid() {
			c.Seq = 1
		}
		for _, arg := range args {
			c.Args = append(c.Args, []byte(arg))
		}
		return c.Append(nil)
	}
	session := NewSessionID(1, 2)
	commands := [][]byte{
		nil, {1}, append(MigrationFormat.AppendDetach(nil), 0, 0, 0, 0, 0, 0, 0),
		encode(SessionID{}, "PING"), encode(SessionID{}, "SET", "", ""), encode(SessionID{}, "GET", ""),
		encode(session, "SET", "in a session", "1"), encode(SessionID{}, "MSET", "{a}1", "1", "{a}2", "2"),
		encode(SessionID{}, "DEL", "not there"), encode(SessionID{}, "SET", "once", "x", "PX", "1"),
	}
	for i := range keyspace.CachedKeys { // with shards of all sizes
		commands = append(commands, encode(SessionID{}, "SET", fmt.Sprintf("key:%d", i), "value"), encode(SessionID{}, "SET", fmt.Sprintf("{%d}%d", bits.Len(uint(i)), i), "value"))
	}
	for i := range 300 { // with large collections
		commands = append(commands, encode(SessionID{}, "ZADD", "key", fmt.Sprint(i), fmt.Sprint("member", i)), encode(SessionID{}, "HSET", "h", fmt.Sprint(i), ""))
	}
	whole := encode(session, "ZADD", "key", "1", "member")
	for n := range whole {
		commands = append(commands, whole[:n])
	}
	for at := range whole {
		bad := append([]byte(nil), whole...)
		bad[at] = 0xff
		commands = append(commands, bad)
	}

	told, plain := New(), New()
	for slot := range size.Pick[uint64](1, 3) {
		told.Begin(slot+1, int64(slot)*nanosPerMilli)
		plain.Begin(slot+1, int64(slot)*nanosPerMilli)
		for i, c := range commands {
			if i%20 == 0 {
				told.Prefetch(commands[i:min(i+20, len(commands))])
			}
			require.Equal(t, string(plain.Apply(nil, c)), string(told.Apply(nil, c)))
		}
		told.Prefetch(commands)
		require.Equal(t, plain.Digest(), told.Digest())
	}
}

func TestLikelyKeyOfAScriptIsItsFirstKey(t *testing.T) {
	for line, want := range map[string]string{"EVALSHA sha 2 a b": "a", "fcall f 1 a": "a", "EVAL script 0 arg": "", "ZADD z 1 member": "z"} {
		_, key, _, ok := likelyKey((&Command{Args: bytes.Fields([]byte(line))}).Append(nil))
		require.Equal(t, want != "", ok, line)
		require.True(t, !ok || string(key) == want, line)
	}
}

func TestLikelyKeyIsTheFirstArgument(t *testing.T) {
	for _, c := range []Command{{}, {Session: NewSessionID(1, 2), Seq: 1}, {User: "app"}, {User: "app", UserBorn: 7, DB: 3}} {
		c.Args = [][]byte{[]byte("SET"), []byte("key"), []byte("value")}
		_, key, _, ok := likelyKey(c.Append(nil))
		require.True(t, ok)
		require.Equal(t, "key", string(key))
	}
	_, _, _, ok := likelyKey((&Command{Args: [][]byte{[]byte("PING")}}).Append(nil))
	require.False(t, ok)
}
