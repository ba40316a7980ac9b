package deletions

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/clienttag"
)

func numbered(format string) func(int) string {
	return func(i int) string { return fmt.Sprintf(format, i) }
}

// lettered returns names whose ids have no digits.
func lettered(format string) func(int) string {
	return func(i int) string { return fmt.Sprintf(format, []byte{byte('a' + i%26), byte('a' + i/26)}) }
}

func TestPatternsKeepOutTheLogoutsOfTheSameConnection(t *testing.T) {
	long := strings.Repeat("x", familyBytes)
	for want, c := range map[string]struct{ mistake, logout func(int) string }{
		"order:<n>":           {numbered("order:%d"), numbered("session:%d")},
		"order<n>":            {numbered("order%d"), numbered("session%d")},
		"order-<id>":          {lettered("order-%s"), lettered("session-%s")},
		"user:<id>:items":     {lettered("user:%s:items"), lettered("user:%sx:session")},
		"user:<n>:cart":       {numbered("user:%d:cart"), numbered("user:%d:session")},
		"app:cart:<id>:items": {lettered("app:cart:%s:items"), numbered("app:session:%d")},
		`\[a]\*\?\\*`:         {numbered("[a]*?\\\x00%d"), numbered("session:%d")},
		"user:<n>":            {numbered("user:%d"), numbered("user:%d:session")},
		"job:<n>":             {numbered("job:%d"), numbered("job:lock:%d")},
		"cart:<n>":            {numbered("cart:%d"), numbered("cart:%d:3f9a")},
		"item:<n>":            {numbered("item:%d"), numbered("item:%d.lock")},
		"t<n>":                {numbered("t%d"), numbered("token:%d")},
		"u_<n>_cart":          {numbered("u_%d_cart"), numbered("u_%d_session")},
		"name:<id>":           {lettered("name:%s"), lettered("name:%s:session")},
		"shop:42:<n>":         {numbered("shop:42:%d"), numbered("shop:42:%d:lock")},
		"[<]n>:<n>":           {numbered("<n>:%d"), numbered("session:%d")},
		"<id>":                {lettered("%s"), numbered("session:%d")},
		long + "*":            {numbered(long + ":%d:cart"), numbered("session:%d")},
	} {
		g := withKeys(2000)
		for i := range 600 {
			if i%60 == 0 {
				g.app(c.logout(i), Effect{Keys: 1})
			}
			g.app(c.mistake(i), Effect{Keys: 1})
		}
		require.Equal(t, []int64{600}, g.counts(), want)
		d := g.Found()[0]
		require.Equal(t, []any{[]string{want}, int64(10), uint64(2), g.slot}, []any{d.Patterns, d.LeftOut, d.First.Slot, d.Last.Slot})
	}
}

func TestEachLargeLossHasAPatternButTurnoverHasNone(t *testing.T) {
	g := withKeys(2000)
	for i := range 600 {
		g.app(fmt.Sprint("order:", i), Effect{Keys: 1})
		g.app(fmt.Sprint("session:", i), Effect{Keys: 1})
		g.app(fmt.Sprint("session:", i), Effect{Keys: -1})
		if i%5 == 0 {
			g.app(fmt.Sprint("invoice:", i), Effect{Keys: 1})
		}
	}
	require.Equal(t, []int64{720}, g.counts())
	require.Equal(t, []string{"invoice:<n>", "order:<n>"}, g.Found()[0].Patterns)
}

func TestAWorkerDoesNotPayForTheEndOfALoop(t *testing.T) {
	g := withKeys(2000)
	for i := range 600 {
		if i > 590 {
			g.send(clienttag.New("host:2", ""), "", Effect{Taken: 1})
		}
		g.app(fmt.Sprint("order:", i), Effect{Keys: 1})
	}
	require.Equal(t, []int64{600}, g.counts())
}

func TestTheLastBatchBelongsToALargeOne(t *testing.T) {
	g := withKeys(2000)
	g.writeKeys("host", "order:1", Effect{Keys: 500})
	g.app("session:1", Effect{Keys: 1})
	g.writeKeys("host", "order:2", Effect{Keys: 37})
	require.Equal(t, []int64{537}, g.counts())
}

func TestSteadyLogoutsDoNotJoinAFinishedLoop(t *testing.T) {
	g := withKeys(5000)
	for i := range 600 {
		g.writeKeys("host", fmt.Sprint("order:", i), Effect{Keys: 1})
	}
	for i := range 200 {
		g.now += time.Second
		g.app(fmt.Sprint("session:", i), Effect{Keys: 1})
	}
	require.Equal(t, []int64{600}, g.counts())
}

func TestNamesWithNothingInCommonHaveNoPattern(t *testing.T) {
	g := withKeys(2000)
	for i := range 600 {
		g.writeKeys("host", lettered("%s")(i)+strings.Repeat("x", familyBytes), Effect{Keys: 1})
	}
	g.app("session:1", Effect{Keys: 1})
	require.Equal(t, []int64{601}, g.counts())
	require.Empty(t, g.Found()[0].Patterns)
}

func TestALargeKeyIsAnnouncedWithoutTheDeletionsAroundIt(t *testing.T) {
	g := withKeys(2000)
	g.app("draft", Effect{Keys: 1})
	g.app("queue", Effect{Keys: 1, Bytes: fewBytes})
	g.app("session:1", Effect{Keys: 1})
	require.Equal(t, []int64{1}, g.counts())
	require.Equal(t, []uint64{2, 2}, []uint64{g.Found()[0].First.Slot, g.Found()[0].Last.Slot})
}

func TestAllKeysOfAScriptBelongToItsDeletion(t *testing.T) {
	g, script := withKeys(2000), clienttag.New("host:1", "").AsDeleter()
	g.slot++
	g.send(script, "config", Effect{Keys: 1})
	for i := range 600 {
		g.slot++
		g.send(script, fmt.Sprint("order:", i), Effect{Keys: 1})
	}
	require.Equal(t, []int64{601}, g.counts())
	require.Empty(t, g.Found()[0].Patterns)
}

func TestAShellLoopOverAllKeysHasNoPattern(t *testing.T) {
	g := withKeys(421)
	g.shell("queue:a")
	for i := range 400 {
		g.shell(fmt.Sprint("cache:", i))
		if i%20 == 0 {
			g.shell(fmt.Sprint("balance:", i))
		}
	}
	require.Equal(t, []int64{421}, g.counts())
	require.Empty(t, g.Found()[0].Patterns)
}

func TestAShellLoopOverAPrefixHasItsRareShapesButNoTurnover(t *testing.T) {
	g := withKeys(2000)
	for i := range 600 {
		if i%60 == 0 {
			g.shell(fmt.Sprintf("user:%d:cart", i))
			g.app(fmt.Sprintf("user:%d:session", i), Effect{Keys: -1})
			g.shell(fmt.Sprintf("user:%d:session", i))
		}
		g.shell(fmt.Sprint("user:", i))
	}
	require.Equal(t, []string{"user:<n>", "user:<n>:cart"}, g.Found()[0].Patterns)
}

func TestASecondDrainOfARefilledQueueIsAnnounced(t *testing.T) {
	g := withKeys(500)
	g.writeKeys("host", "job:1", Effect{Keys: 400})
	g.now += 3 * time.Second
	g.app("job:2", Effect{Keys: -280})
	g.writeKeys("host", "job:2", Effect{Keys: 250})
	require.Equal(t, []int64{400, 250}, g.counts())
}

func TestALoopOverQueuesIsAnnouncedFromItsFirstKey(t *testing.T) {
	const queues, queueBytes = 14, 200 << 10
	for _, others := range []int64{0, 8*queueBytes + 1000} { // then only the last queue is large
		for _, deleter := range []bool{true, false} {
			g := withKeys(20)
			g.size.Bytes = queues*queueBytes + others
			for i := range queues {
				client := clienttag.New("host:1", "")
				if deleter {
					client = clienttag.New(fmt.Sprint("host:", 1000+i), "").AsDeleter()
				}
				g.slot++
				g.send(client, fmt.Sprint("queue:", i), Effect{Keys: 1, Bytes: queueBytes, Elements: 1000})
			}
			require.Equal(t, []int64{queues}, g.counts())
			d := g.Found()[0]
			require.Equal(t, []any{[]string{"queue:<n>"}, uint64(1), int64(0)}, []any{d.Patterns, d.First.Slot, d.LeftOut})
		}
	}
}

func TestLargeKeysWithUnlikeNamesKeepTheirPatterns(t *testing.T) {
	g := withKeys(2000)
	g.app("mail", Effect{Keys: 1, Bytes: fewBytes})
	g.app("draft", Effect{Keys: 1})
	g.app("media", Effect{Keys: 1, Bytes: fewBytes})
	require.Equal(t, []string{"mail", "media"}, g.Found()[0].Patterns)
}

func inDBs(e Effect, dbs ...int) Effect {
	for _, db := range dbs {
		e.CountDB(db)
	}
	return e
}

func TestADeletionNamesItsOnlyDatabase(t *testing.T) {
	g := withKeys(2000)
	for i := range 600 {
		g.writeKeys("host", fmt.Sprint("order:", i), inDBs(Effect{Keys: 1}, 1))
		if i%60 == 5 {
			g.app(fmt.Sprint("order:", i), inDBs(Effect{Keys: 1}, 0))
		}
	}
	d := g.Found()[0]
	require.Equal(t, []any{int64(600), int64(10), true, 1}, []any{d.Keys, d.LeftOut, d.OneDB, d.DB})

	g.writeKeys("host", "order:600", inDBs(Effect{Keys: 1}, 1, 2))
	require.False(t, g.Found()[0].OneDB, "a database would divide that write")
}

func TestALoopOverAllDatabasesIsOneDeletion(t *testing.T) {
	g := withKeys(1000)
	for i := range 16 * 50 {
		g.slot++
		g.send(clienttag.New(fmt.Sprint("host:", i/50+1), "").AsDeleter(), fmt.Sprint("order:", i), inDBs(Effect{Keys: 1}, i/50))
	}
	require.Equal(t, []int64{800}, g.counts())
	require.False(t, g.Found()[0].OneDB)
}
