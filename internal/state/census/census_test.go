package census

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPrefixOfAName(t *testing.T) {
	for name, want := range map[string]string{
		"user:7:cart": "user:<id>:cart", "user:7": "user:<id>", "app:order:x": "app:order:<id>", "order7": "order<id>",
		"session:ab12cd": "session:<id>", "celery": "<id>", "": "<id>", "a::b:": "a::b:<id>", "{u7}:cart": "<id>:cart",
		"celery-task-meta-b0fe-11": "celery-task-meta-<id>", "token:ab_cd-e5x": "token:<id>", "\xff:\x00:9": "\xff:\x00:<id>",
	} {
		require.Equal(t, want, string(appendPrefix(nil, []byte(name))), name)
	}
}

func letters(random *rand.Rand) string {
	word := make([]byte, 12)
	for i := range word {
		word[i] = byte('a' + random.IntN(26))
	}
	return string(word)
}

// Each profile and each stray key has a prefix of its own, and is larger than a key of the leak.
func TestACrowdOfPrefixesHidesNoLeak(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var c Census
	const each = 20_000
	for i := range each {
		c.Add(&Key{Name: []byte("profile:" + letters(random) + ":photo"), Memory: 100, Expires: true})
		c.Add(&Key{Name: []byte(letters(random) + ":x"), Memory: 90, Expires: true})
		c.Add(&Key{DB: 3, Name: fmt.Append(nil, "user:", i, ":cart"), Memory: 20, Disk: 60})
		require.LessOrEqual(t, len(c.prefixes.table), tableSize)
	}
	all := c.Prefixes()
	require.LessOrEqual(t, len(all), MostPrefixes+1)
	require.Equal(t, []ID{{0, "profile:*"}, {0, Other}, {3, "user:<id>:cart"}}, []ID{all[0].ID, all[1].ID, all[2].ID})
	require.Equal(t, Prefix{ID: all[2].ID, Keys: each, Lasting: each, Memory: 20 * each, Disk: 60 * each, Largest: "user:0:cart", LargestBytes: 80}, all[2])
	var keys, bytes int64
	for _, p := range all {
		keys += p.Keys
		bytes += p.Memory + p.Disk
	}
	require.EqualValues(t, 3*each, keys)
	require.EqualValues(t, 270*each, bytes)
}

func TestEachTypeKeepsItsLongestQueues(t *testing.T) {
	var c Census
	for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(100) {
		c.Add(&Key{Name: fmt.Appendf(nil, "board%02d", n), Type: "zset", Queue: true, Backlog: int64(1000 + n), Changed: uint64(n)})
	}
	c.Add(&Key{Name: []byte("growing"), Type: "zset", Queue: true, Backlog: 1, Changed: 500})
	c.Add(&Key{Name: []byte("jobs"), Type: "list", Queue: true, Backlog: 1})
	c.Add(&Key{Name: []byte("old"), Type: "list", Queue: true, Disk: 500})
	c.Add(&Key{Name: []byte("text"), Type: "string", Memory: 1 << 20})
	var want []ID
	for n := 100 - LongestQueues; n < 100; n++ {
		want = append(want, ID{Name: fmt.Sprint("board", n)})
	}
	require.Equal(t, append(want, ID{Name: "growing"}, ID{Name: "jobs"}, ID{Name: "old"}), c.Queues())
}

func TestLargeListsAreKeptAlthoughOthersAreLonger(t *testing.T) {
	var c Census
	require.Nil(t, c.LargestList())
	for n := range 100 {
		c.Add(&Key{Name: fmt.Append(nil, n), Type: "list", Queue: true, Counted: true, Backlog: 1000, Memory: 10, Changed: 9})
	}
	c.Add(&Key{Name: []byte("sealed"), Type: "list", Queue: true, Counted: true, Backlog: 5, Memory: 900, Disk: 900, Sealed: 1700})
	c.Add(&Key{Name: []byte("plain"), Type: "list", Queue: true, Counted: true, Backlog: 5, Memory: 500})
	c.Add(&Key{Name: []byte("board"), Type: "zset", Queue: true, Counted: true, Backlog: 5, Memory: 600})
	require.Equal(t, &ID{Name: "plain"}, c.LargestList())
	require.Subset(t, c.Queues(), []ID{{Name: "sealed"}, {Name: "plain"}})
}
