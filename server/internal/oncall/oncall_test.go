package oncall

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/census"
	"diskv/internal/state/top"
	"diskv/kv"
)

func TestAHotKeyStandsOutOfMillions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h HotKeys
		require.False(t, h.Picks())
		require.Empty(t, h.read(time.Now()))
		const commands = 2_000_000
		samples := 0
		for i := range commands {
			if !h.Picks() {
				continue
			}
			samples++
			key := fmt.Sprint("key:", i)
			if i%10 == 0 {
				key = "hot"
			}
			h.Count(2, [][]byte{[]byte(key)})
		}
		require.Less(t, samples, commands/50)
		time.Sleep(2 * time.Second)
		rows := h.read(time.Now())
		require.Len(t, rows, 1, "a key that has inherited a count is not hot")
		require.Equal(t, 2, rows[0].DB)
		require.Equal(t, "hot", rows[0].Name)
		require.InEpsilon(t, commands/10/2, rows[0].Commands, 0.2) // ten standard deviations

		time.Sleep(patience + time.Second)
		require.Zero(t, h.period.Load(), "nobody watches")
	})
}

func TestProgramsCountOnlyNewTrafficAndClosedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := Connection{Origin: top.Origin{Name: "old"}, Total: Traffic{Commands: 1e9}, Counted: new(Traffic)}
		p := Programs{connections: func(yield func(Connection) bool) { yield(old) }}
		defer p.stop()
		closeOne := func(name string) {
			p.Closed(func() (Connection, bool) {
				return Connection{Origin: top.Origin{Host: "php", Name: name}, Total: Traffic{2, 20, 200}, Counted: new(Traffic)}, true
			})
		}
		closeOne("")
		require.Empty(t, p.read(time.Now()))
		old.Total.Commands += 10
		for range 50 {
			closeOne("")
		}
		time.Sleep(2 * time.Second)
		require.ElementsMatch(t, []top.Program{
			{Origin: old.Origin, Connections: 1, Commands: 5},
			{Host: "php", Commands: 50, BytesIn: 500, BytesOut: 5000},
		}, p.read(time.Now()))

		for i := range 10 * mostOrigins {
			closeOne(fmt.Sprint(i))
		}
		require.Len(t, p.loads, mostOrigins)
		for range 3 {
			time.Sleep(time.Minute)
			p.read(time.Now())
		}
		require.Empty(t, p.loads)
	})
}

func TestAQueueShowsItsRecentGrowth(t *testing.T) {
	now := time.Unix(0, 0)
	var all queues
	all.follow([]census.ID{{Name: "jobs"}}, now)
	length := int64(0)
	run := func(seconds int, perSecond int64) top.Queue {
		for range seconds {
			now = now.Add(time.Second)
			length += perSecond
			all[0].take(census.Key{Type: "list", Queue: length > 0, Counted: length > 0, Backlog: length, Changed: uint64(now.Unix())}, now)
		}
		return all.rows()[0]
	}
	require.Nil(t, run(1, 100).Growth)
	require.Equal(t, top.Queue{Name: "jobs", Type: "list", Length: new(int64(10_000)), Growth: new(100.0)}, run(99, 100))
	require.InDelta(t, 60, *run(40, -100).EmptyIn, 0)
	all[0].take(census.Key{Type: "list", Queue: true, Disk: 900, Changed: uint64(now.Unix())}, now)
	require.EqualValues(t, 6000, *all.rows()[0].Length, "it has moved to disk unchanged")
	require.Zero(t, *run(60, -100).Length, "an emptied queue has no key")

	all[0].take(census.Key{Type: "list", Queue: true, Disk: 900, Changed: 1}, now)
	require.Equal(t, []top.Queue{{Name: "jobs", Type: "list", Bytes: 900, Disk: 900}}, all.rows())
	all.follow(nil, now)
	require.Len(t, all, 1)
	all.follow(nil, now.Add(queueMemory))
	require.Empty(t, all)
}

func TestASealedListHasALengthAGrowthAndBytesOnDisk(t *testing.T) {
	now := time.Unix(0, 0)
	var all queues
	all.follow([]census.ID{{Name: "jobs"}}, now)
	for _, length := range []int64{100, 150} {
		now = now.Add(time.Second)
		all[0].take(census.Key{Type: "list", Queue: true, Counted: true, Backlog: length, Memory: 100, Disk: 900}, now)
	}
	require.Equal(t, []top.Queue{{Name: "jobs", Type: "list", Bytes: 1000, Disk: 900, Length: new(int64(150)), Growth: new(50.0)}}, all.rows())
	require.EqualValues(t, 150, all.longest()["list"])
	require.EqualValues(t, 900, all.onDisk()["list"])
	all[0].take(census.Key{}, now)
	require.Zero(t, all.onDisk()["list"])
}

func TestTheScannerWorksOnlyOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := kv.New()
		rounds := make(chan struct{}, 1000)
		w := New(func(use func(*kv.Store)) error {
			rounds <- struct{}{}
			use(store)
			return nil
		}, nil, func() string { return "db200=jobs" })
		go w.Run(t.Context().Done())
		time.Sleep(time.Hour)
		require.Empty(t, rounds)

		lengths := w.Lengths()
		require.Equal(t, []census.Key{{DB: 200, Name: []byte("jobs")}}, lengths.Listed)
		require.Len(t, lengths.Longest, 3)
		require.False(t, w.HotKeys.Picks(), "a scrape samples no commands")
		time.Sleep(scrapePatience + time.Minute)
		before := len(rounds)
		time.Sleep(time.Hour)
		require.Len(t, rounds, before)
	})
}

func TestListOfKeys(t *testing.T) {
	keys, wrong := ParseList(" celery,db2=queue:a  a=b,dbx=c, celery,")
	require.Empty(t, wrong)
	require.Equal(t, []census.ID{{Name: "celery"}, {DB: 2, Name: "queue:a"}, {Name: "a=b"}, {Name: "dbx=c"}}, keys)
	_, wrong = ParseList("queue:*")
	require.Contains(t, wrong, "pattern")
	var many strings.Builder
	for i := range mostListed + 1 {
		fmt.Fprint(&many, " k", i)
	}
	_, wrong = ParseList(many.String())
	require.Contains(t, wrong, "more than")
}

func FuzzParseList(f *testing.F) {
	f.Add("celery,db2=queue:a db=")
	f.Fuzz(func(t *testing.T, text string) {
		keys, wrong := ParseList(text)
		require.True(t, wrong == "" || keys == nil)
		for _, id := range keys {
			require.Contains(t, text, id.Name)
		}
	})
}
