package kv

import (
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"diskv/internal/data/seq"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// Millions of items are in memory, so their size counts.
func TestItemSize(t *testing.T) {
	require.LessOrEqual(t, unsafe.Sizeof(keyspace.Item{}), uintptr(8))
}

// onOtherTypes has a line for each command on strings, and its reply if the key
// {t}k holds a value of another type.
var onOtherTypes = map[string]string{
	"APPEND {t}k v":         "WRONGTYPE",
	"DECR {t}k":             "WRONGTYPE",
	"DECRBY {t}k 1":         "WRONGTYPE",
	"DELEX {t}k IFNE v":     "-ERR Key should be of string type if conditions are specified",
	"DIGEST {t}k":           "WRONGTYPE",
	"INCREX {t}k":           "WRONGTYPE",
	"DELIFEQ {t}k value":    "WRONGTYPE",
	"GET {t}k":              "WRONGTYPE",
	"GETDEL {t}k":           "WRONGTYPE",
	"GETEX {t}k PERSIST":    "WRONGTYPE",
	"GETRANGE {t}k 0 1":     "WRONGTYPE",
	"GETSET {t}k v":         "WRONGTYPE",
	"INCR {t}k":             "WRONGTYPE",
	"INCRBY {t}k 1":         "WRONGTYPE",
	"INCRBYFLOAT {t}k 1":    "WRONGTYPE",
	"LCS {t}j {t}k":         "WRONGTYPE",
	"MGET {t}k {t}j":        "*2 _ $1 j",
	"MSET {t}k v":           "+OK",
	"MSETEX 1 {t}k v XX":    ":1",
	"MSETNX {t}k v":         ":0",
	"PSETEX {t}k 1000 v":    "+OK",
	"SET {t}k v":            "+OK",
	"SET {t}k v NX":         "_",
	"SET {t}k v GET":        "WRONGTYPE",
	"SET {t}k v IFEQ value": "WRONGTYPE",
	"SET {t}k v XX GET":     "WRONGTYPE",
	"SETEX {t}k 1 v":        "+OK",
	"SETNX {t}k v":          ":0",
	"SETRANGE {t}k 1 v":     "WRONGTYPE",
	"STRLEN {t}k":           "WRONGTYPE",
	"SUBSTR {t}k 0 1":       "WRONGTYPE",
	"TYPE {t}j":             "+string",
	"COPY {t}k {t}l":        ":1",
	"RENAME {t}k {t}l":      "+OK",
	"SCAN 0 TYPE string":    "*2 $1 0 *1 $4 {t}j",
	"SCAN 0 TYPE other":     "*2 $1 0 *0",
	"DEL {t}k":              ":1",
	"EXISTS {t}k":           ":1",
	"PEXPIREAT {t}k 10000":  ":1",
}

// otherType returns a store with a string at {t}j and another type at {t}k.
func otherType() *Store {
	s := New()
	s.Begin(1, 0)
	s.space.Put(&s.space.DBs[0], shard.Of([]byte("{t}")), keyspace.NewCollection(TypeSet, []byte("{t}k"), new(seq.Seq).Splice(0, 0, seq.Entry{Key: []byte("value")}), 0))
	s.space.Put(&s.space.DBs[0], shard.Of([]byte("{t}")), keyspace.NewItem(TypeString, []byte("{t}j"), []byte("j"), 0))
	s.commitRemovals()
	s.Begin(2, 0)
	return s
}

func executeLine(s *Store, args ...string) string {
	var c Command
	for _, arg := range args {
		c.Args = append(c.Args, []byte(arg))
	}
	encoded := c.Append(nil)
	if spec, ok := Find(c.Args); ok && spec.Flags&command.QueryOnly != 0 {
		reply, _ := s.Query(nil, 0, encoded)
		return string(reply)
	}
	return string(s.Apply(nil, encoded))
}

func TestCommandsOnAnotherType(t *testing.T) {
	covered := map[string]bool{}
	for line, want := range onOtherTypes {
		args := strings.Fields(line)
		covered[strings.ToLower(args[0])] = true
		s := otherType()
		spec, _ := Lookup([]byte(args[0]))
		s.RaiseLevel(spec.Level())
		before := s.Digest()
		got := strings.Join(strings.Fields(executeLine(s, args...)), " ")
		if want == "WRONGTYPE" {
			require.Equal(t, "-"+command.ErrWrongType, got, line)
			require.Equal(t, before, s.Digest(), "%s has changed the state", line)
			continue
		}
		require.Equal(t, want, got, line)
	}
	for _, spec := range Commands().All() {
		require.True(t, spec.Group != "string" || covered[spec.Name], "%s has no line in onOtherTypes", spec.Name)
	}
}

func TestCopiesKeepTheType(t *testing.T) {
	for _, command := range []string{"COPY", "RENAME"} {
		s := otherType()
		executeLine(s, command, "{t}k", "{t}l")
		it, ok := s.space.DBs[0].Get(shard.Of([]byte("{t}")), []byte("{t}l"))
		require.True(t, ok)
		require.Equal(t, TypeSet, it.Kind())
		require.Equal(t, "~1\r\n$5\r\nvalue\r\n", executeLine(s, "SMEMBERS", "{t}l"))
	}
}

// In a transaction only the command on the wrong type fails, as in Redis.
func TestWrongTypeInATransaction(t *testing.T) {
	s := otherType()
	reply := executeLine(s, "DISKV.EXEC", "{t}", "0", "3", "SET", "{t}a", "1", "2", "INCR", "{t}k", "3", "SET", "{t}b", "2")
	require.Equal(t, "*3\r\n+OK\r\n-"+command.ErrWrongType+"\r\n+OK\r\n", reply)
	require.Equal(t, "*2\r\n$1\r\n1\r\n$1\r\n2\r\n", executeLine(s, "MGET", "{t}a", "{t}b"))
}
