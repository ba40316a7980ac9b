package set_test

import (
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
	"diskv/tests/support/kvtest"
)

func TestSmallSetsKeepTheOrderOfInsertionFromTheirLevelOn(t *testing.T) {
	m := kvtest.New(t).Raised()
	m.Expect("SADD old c a", ":2", "SMEMBERS old", "~2|$1|a|$1|c")
	m.Store.RaiseLevel(release.ListedSets)
	m.Expect("SADD old b a", ":1", "SMEMBERS old", "~3|$1|a|$1|c|$1|b")
	m.Expect("SADD s 9 5 z 1 y z", ":5", "SREM s 9", ":1", "SMEMBERS s", "~4|$1|5|$1|z|$1|1|$1|y")
	m.Expect("SUNION old s old", "~7|$1|a|$1|c|$1|b|$1|5|$1|z|$1|1|$1|y")
	restored, _ := kvtest.Query(t, kvtest.CopyOf(t, m.Store), kvtest.Epoch, "SMEMBERS s")
	require.Equal(t, m.Do("SMEMBERS s"), restored)

	for i := 600; i > 0; i-- { // through the sorted form to the hashed one
		m.Expect(fmt.Sprintf("SADD s m%d y", i), ":1", "SMISMEMBER s z m600 5 x", "*4|:1|:1|:1|:0")
		require.NoError(t, m.Store.CheckCollections())
	}
}

func TestListedSetsMoveOnlyToAGroupWithTheirLevel(t *testing.T) {
	c := kvtest.Configs(kvtest.Give(1, 0, shard.Count-1), kvtest.Give(2, 8000, 12500))
	a, b := kvtest.NewGroup(t, 1).Raised(), kvtest.NewGroup(t, 2).Raised()
	a.Store.RaiseLevel(release.ListedSets)
	a.Take(c[1], c[0])
	a.Expect("SADD foo z a", ":2")
	a.Take(c[2], nil)
	b.Take(c[2], c[1])
	require.Equal(t, "+OK\r\n", a.Freeze(2, 2, 0))
	batch, _ := a.Store.Shards().Outgoing(2, 2, 0)
	chunk, err := batch.Chunk(nil, 1<<20)
	require.NoError(t, err)
	require.Contains(t, b.Apply(kv.MigrationFormat.AppendInstall(nil, 2, 1, chunk)), "unknown form 3", "as at a member of release 0.2")
	b.Store.RaiseLevel(release.ListedSets)
	b.Pull(a, 1<<20)
	b.Expect("SMEMBERS foo", "~2|$1|z|$1|a")
}

func TestCombinationsOfSmallSetsOfAnyDensity(t *testing.T) {
	old := combineSmallSets(t, release.Fifth)
	require.Equal(t, uint32(0xc291eb6d), crc32.ChecksumIEEE(fmt.Appendf(nil, "%d\n%d\n%d\n", old[0], old[1], old[2])), "the prices of release 0.5")
	require.Less(t, combineSmallSets(t, release.MergedSmallSets)[1], old[1])
}

// combineSmallSets checks the replies of some combinations, and returns the prices of three.
func combineSmallSets(t *testing.T, level release.Level) (prices []int64) {
	t.Helper()
	m := kvtest.New(t)
	m.Store.RaiseLevel(level)
	for _, step := range []int{1, 2, 3, 5, 7, 11, 50} { // each set has the multiples of its name
		for n := -200; n <= 200; n++ {
			if n%step == 0 {
				m.Do(fmt.Sprint("SADD ", step, " ", n))
			}
		}
	}
	for line, has := range map[string]func(n int) bool{
		"SINTER 2 3":           func(n int) bool { return n%6 == 0 },
		"SINTER 1 50 3":        func(n int) bool { return n%150 == 0 },
		"SINTER 2 absent":      func(int) bool { return false },
		"SDIFF 3 absent 2":     func(n int) bool { return n%3 == 0 && n%2 != 0 },
		"SDIFF 1 50 2 3 5 7 1": func(int) bool { return false },
		"SDIFF 1 11 2 3 5 7":   func(n int) bool { return n%2*(n%3)*(n%5)*(n%7)*(n%11) != 0 },
	} {
		var members []byte
		count := 0
		for n := -200; n <= 200; n++ {
			if has(n) {
				members = resp.AppendBulkString(members, fmt.Sprint(n))
				count++
			}
		}
		require.Equal(t, fmt.Sprintf("~%d\r\n%s", count, members), m.Do(line), line)
	}
	for _, line := range []string{"SINTERSTORE d 1 50 3", "SINTERSTORE d 2 3", "SDIFFSTORE d 1 11 absent 2 3 5 7"} {
		before := m.Store.Work()
		m.Do(line)
		prices = append(prices, m.Store.Work()-before)
		require.NoError(t, m.Store.CheckCollections())
	}
	m.Expect("SINTERCARD 2 2 3", ":67", "SINTERCARD 2 2 3 LIMIT 5", ":5")
	return prices
}

func TestRepliesAreThoseOfNewerServers(t *testing.T) { kvtest.PlayRecordings(t) }
