package deletions

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// drain fills a key and deletes it.
func (g *group) drain(host, key string, bytes int64) {
	g.writeKeys(host, key, Effect{Keys: -1})
	g.size.Bytes += bytes
	e := Effect{Keys: 1, Bytes: bytes}
	e.CountLargeKey(0, []byte(key))
	g.writeKeys(host, key, e)
}

func TestTheThirdSimilarDeletionWithdrawsTheEarlierOnes(t *testing.T) {
	for _, every := range []time.Duration{0, 2 * time.Second, time.Minute} {
		for _, keys := range [][]string{{"buffer"}, {"clicks", "views"}} {
			g := withKeys(2000)
			for round := range int64(6) {
				for _, key := range keys {
					g.drain("app", key, 600_000+round*100_000)
				}
				require.Equal(t, round < 2, len(g.Found()) > 0, "round %d of %v, every %v", round, keys, every)
				g.now += every
			}
			g.drain("app", keys[0], 50e6)
			require.Len(t, g.Found(), 1, "this one is unusual")
		}
	}
}

func TestUnlikeDeletionsAreNoHabit(t *testing.T) {
	type deletion struct {
		host, key string
		bytes     int64
	}
	for name, all := range map[string][]deletion{
		"other keys":       {{"a", "queue:1", 1e6}, {"a", "queue:2", 1e6}, {"a", "queue:3", 1e6}},
		"other programs":   {{"a", "q", 1e6}, {"a", "q", 1e6}, {"b", "q", 1e6}},
		"a large one":      {{"a", "q", 50e6}, {"a", "q", 1e6}, {"a", "q", 1e6}, {"a", "q", 1e6}},
		"a queue between":  {{"a", "b", 1e6}, {"a", "q", 1e6}, {"a", "b", 1e6}, {"a", "b", 1e6}},
		"a queue after it": {{"a", "b", 1e6}, {"a", "b", 1e6}, {"a", "b", 1e6}, {"a", "q", 1e6}, {"a", "b", 1e6}},
	} {
		g := withKeys(2000)
		for _, d := range all {
			g.drain(d.host, d.key, d.bytes)
		}
		require.NotEmpty(t, g.Found(), name)
	}
}

func TestUndoneDeletionsAreNoHabit(t *testing.T) {
	g := withKeys(2000)
	for range 4 {
		g.drain("a", "queue", 1e6)
		require.Len(t, g.Found(), 1)
		g.Forget(func(Position) bool { return true })
		g.now += time.Minute
	}
}

func TestOnlyBatchesOfTheSameKeysAreAHabit(t *testing.T) {
	for want, names := range [][]string{{"cache:1", "cache:1", "cache:1"}, {"cache:1", "cache:2", "cache:3"}} {
		g := withKeys(1000)
		for _, name := range names {
			g.app(name, Effect{Keys: -300})
			e := Effect{Keys: 300}
			e.CountGoneKey(0, []byte(name))
			g.app(name, e)
			g.now += time.Minute
		}
		require.Len(t, g.Found(), 3*want, names)
	}
}
