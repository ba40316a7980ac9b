package kv_test

import (
	"testing"
	"time"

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

func TestMergeReachesAReplicaOfTheFeed(t *testing.T) {
	m := newMachine(t)
	m.store.RaiseLevel(release.Merges)
	feed, replica := m.startFeed(), newFeedReplica(t)
	const fill = `EVAL "for i = 1, 900 do redis.call('RPUSH', KEYS[1], i) redis.call('XADD', KEYS[2], ARGV[1] * i, 'f', i) end" 2 `
	m.mustDo(fill+"{a}l {a}s 40", fill+"{a}old-l {a}old-s 1", "XGROUP CREATE {a}old-s g 0",
		"DISKV.MERGE {a}l {a}old-l LEFT", "DISKV.MERGE {a}s {a}old-s", "LPOP {a}l", "XADD {a}s * f v")
	replica.execute(feed.bytes())
	date := m.now / int64(time.Millisecond)
	require.Equal(t, ":1799\r\n", m.do("LLEN {a}l"))
	require.Equal(t, liveData(t, m.store, 0, date), liveData(t, replica.store, 0, date))
	require.NoError(t, m.store.CheckCollections())
}
