package kv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
)

func TestMergeMovesAListOrAStream(t *testing.T) {
	m := newMachine(t)
	m.store.RaiseLevel(release.Merges)
	m.mustDo("RPUSH {a}q new", "EXPIRE {a}q 100", "RPUSH {a}old a b", "SADD {a}set a", "XADD {a}s 2 f new", "XADD {a}lost 1 f v", "XADD {a}lost 2 f v", "XADD {a}lost 3 f v",
		"XGROUP CREATE {a}lost g 0", "XREADGROUP GROUP g c COUNT 1 STREAMS {a}lost >")
	for line, refusal := range map[string]string{
		"{a}q {a}none": "no such key", "{a}q {a}q": "the same", "{a}q {a}lost": "WRONGTYPE", "{a}none {a}set": "WRONGTYPE", "{a}q {a}old LEN 3": "length", "{a}q {a}old UP": "syntax",
	} {
		require.Contains(t, m.do("DISKV.MERGE "+line), refusal, line)
	}
	require.Equal(t, ":0\r\n", m.do("DISKV.MERGE {a}q {a}old LEFT LEN 2"))
	require.Equal(t, "*3\r\n$1\r\na\r\n$1\r\nb\r\n$3\r\nnew\r\n", m.do("LRANGE {a}q 0 -1"))
	require.Equal(t, ":100\r\n", m.do("TTL {a}q"))
	require.Equal(t, ":0\r\n", m.do("DISKV.MERGE {a}s {a}lost"))
	require.Equal(t, ":3\r\n", m.do("XLEN {a}s"))
	require.Contains(t, m.do("XRANGE {a}s 2 2"), "new")
	require.Contains(t, m.do("XPENDING {a}s g"), "1-0")
	require.Equal(t, ":0\r\n", m.do("EXISTS {a}old {a}lost"))
	require.NoError(t, m.store.CheckCollections())
}
