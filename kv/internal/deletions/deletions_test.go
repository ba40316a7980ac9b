package deletions

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/clienttag"
)

// group feeds a watch as a store does. Each write has a slot and a connection of its own.
type group struct {
	Watch
	size Size
	slot uint64
	now  time.Duration
}

func withKeys(n int64) *group {
	return &group{size: Size{Keys: n, Bytes: 100 * n}, now: 24 * time.Hour}
}

// write sends a write whose keys are named after its host.
func (g *group) write(host string, e Effect) { g.writeKeys(host, host+":1", e) }

func (g *group) writeKeys(host, key string, e Effect) {
	g.slot++
	g.send(clienttag.New(fmt.Sprint(host, ":", g.slot), ""), key, e)
}

// send sends a write in the present slot. Its keys are like the given one.
func (g *group) send(client clienttag.Tag, key string, e Effect) {
	g.size.Keys -= e.Keys + e.Flushed
	g.size.Bytes -= e.Bytes
	if e.Keys != 0 {
		e.CountKey([]byte(key), int32(e.Keys))
	}
	if g.Needs(&e, g.now) {
		g.Record(&Write{Position: Position{g.slot, 1}, Time: g.now, Client: client}, &e, g.size)
	}
}

// shell deletes a key on a connection of its own, which only deletes.
func (g *group) shell(key string) {
	g.slot++
	g.send(clienttag.New(fmt.Sprint("host:", 1000+g.slot), "").AsDeleter(), key, Effect{Keys: 1})
}

// app sends a write on a lasting connection of the same host.
func (g *group) app(key string, e Effect) {
	g.slot++
	g.send(clienttag.New("host:1", ""), key, e)
}

func (g *group) counts() (keys []int64) {
	for _, d := range g.Found() {
		keys = append(keys, d.Keys)
	}
	return keys
}

func TestThresholdFollowsTheData(t *testing.T) {
	for keys, threshold := range map[int64]int64{200: 100, 5000: 500, 1e8: 10_000} {
		g := withKeys(keys)
		g.write("a", Effect{Keys: threshold - 1})
		require.Empty(t, g.counts())
		g.write("a", Effect{Keys: 1})
		require.Equal(t, []int64{threshold}, g.counts())
	}
}

func TestOneLargeKeyCounts(t *testing.T) {
	for keys, threshold := range map[int64]int64{2000: fewBytes, 1e5: 1e6, 1e7: manyBytes} {
		below, at := withKeys(keys), withKeys(keys)
		below.write("a", Effect{Keys: 1, Bytes: threshold - 1})
		below.write("worker", Effect{Keys: 1, Bytes: threshold, Elements: 1, Taken: 2})
		require.Empty(t, below.counts())
		at.write("a", Effect{Keys: 1, Bytes: threshold, Elements: 5000, Taken: 1})
		require.Equal(t, []int64{1}, at.counts())
		at.Forget(func(first Position) bool { return first.Slot == at.slot })
		require.Empty(t, at.counts())
	}
}

func TestSlowDeletionsAreNone(t *testing.T) {
	for _, every := range []time.Duration{time.Second, time.Minute} {
		g := withKeys(1e6)
		for range 20_000 {
			g.now += every
			g.write("a", Effect{Keys: 20})
		}
		require.Empty(t, g.counts())
	}
}

func TestMistakeAmongOtherWorkIsFoundAlone(t *testing.T) {
	g := withKeys(10_000)
	for i := range 6000 {
		g.now += time.Millisecond
		g.write("worker", Effect{Taken: 1})
		g.write("worker", Effect{Keys: 1})
		g.write("locker", Effect{Keys: -1})
		g.write("locker", Effect{Keys: 1})
		g.write(fmt.Sprint("one of many ", i), Effect{Taken: 1})
		if i >= 4000 {
			g.write("ops", Effect{Keys: 1})
		}
	}
	found := g.Found()
	require.Len(t, found, 1)
	require.Equal(t, fmt.Sprint("ops:", g.slot), found[0].Last.Client.Addr())
	require.False(t, found[0].OneConnection)
	require.InDelta(t, 2000, found[0].Keys, keysPerJob)
	require.LessOrEqual(t, len(g.programs), maxPrograms)
}

func TestTurnoverBetweenProgramsIsNone(t *testing.T) {
	g := withKeys(1000)
	for range 1000 {
		g.writeKeys("consumer", "item:1", Effect{Keys: 50})
		g.writeKeys("producer", "item:2", Effect{Keys: -50})
	}
	require.Empty(t, g.counts())
}

func TestCreditHasLimits(t *testing.T) {
	g := withKeys(10_000)
	g.write("a", Effect{Taken: 1e6})
	g.write("a", Effect{Keys: 2000})
	require.Equal(t, []int64{2000}, g.counts(), "no worker deletes so many at once")
	g.now += creditLife + 1
	g.write("a", Effect{Keys: 900})
	require.Equal(t, []int64{2000, 900}, g.counts())
}

func TestSmallDeletionsDoNotHideALargeOne(t *testing.T) {
	g := withKeys(1e6)
	medium := slices.Repeat([]int64{9}, maxFound-2)
	for i, keys := range slices.Concat([]int64{5000}, medium, []int64{7, 6, 5}) {
		g.write(fmt.Sprint("host", i), Effect{Flushed: keys})
	}
	require.Equal(t, slices.Concat([]int64{5000}, medium, []int64{5}), g.counts())
	g.now += relevance + 1
	g.write("a", Effect{Flushed: 1})
	require.Equal(t, append(medium, 5, 1), g.counts())
}

func TestTheTrafficOfAQueueHidesNoDeletion(t *testing.T) {
	for _, producer := range []string{"producer", "ops"} {
		g := withKeys(2000)
		for range 600 {
			g.now += 10 * time.Millisecond
			g.writeKeys("worker", "job:1", Effect{Keys: 3, Taken: 1})
			g.write("ops", Effect{Keys: 1})
			g.writeKeys(producer, "job:2", Effect{Keys: -3})
		}
		require.Equal(t, []int64{600}, g.counts())
		require.Equal(t, uint64(2), g.Found()[0].First.Slot)
	}
}

func TestClearingAQueueDiffersFromWorkingItOff(t *testing.T) {
	cleared, worked := withKeys(2000), withKeys(2000)
	cleared.write("ops", Effect{Keys: 1000, Taken: 1000, Trimmed: true})
	require.Equal(t, []int64{1000}, cleared.counts())
	for range 20 {
		worked.write("worker", Effect{Keys: 100, Taken: 100})
	}
	require.Empty(t, worked.counts())
}

func TestAWorkerDoesNotPayForAShellLoopOnItsHost(t *testing.T) {
	g := withKeys(2000)
	for range 1000 {
		g.send(clienttag.New("host:0", ""), "", Effect{Taken: 1})
	}
	g.write("host", Effect{Taken: 2}) // a thread with its first job
	for range 600 {
		g.shell("order:1")
	}
	require.Equal(t, []int64{600}, g.counts())
	require.Equal(t, uint64(2), g.Found()[0].First.Slot)
}

func TestAnEmptyQueueHidesNoLoopOfPipelines(t *testing.T) {
	g := withKeys(1000)
	send := func(port int, e Effect) {
		client, key := clienttag.New(fmt.Sprint("host:", port), ""), "celery"
		if port > 2 {
			client = client.AsDeleter()
			key = "order:1"
		}
		g.send(client, key, e)
	}
	for loop := range 50 {
		for range 10 {
			g.slot++
			g.now += 5 * time.Millisecond
			send(1, Effect{Keys: -1})
			send(2, Effect{Keys: 1, Taken: 2})
		}
		g.slot++
		for range 10 {
			send(3+loop, Effect{Keys: 1})
		}
	}
	require.Equal(t, []int64{500}, g.counts())
}

func TestOnlyWorkersThatSpendTheirCreditPayForADeleter(t *testing.T) {
	for idleJobs, want := range map[int][]int64{0: nil, 1000: {600}} {
		g := withKeys(2000)
		worker, deleter := clienttag.New("host:1", ""), clienttag.New("host:2", "").AsDeleter()
		for i := range idleJobs + 600 {
			g.slot++
			g.send(worker, "", Effect{Taken: 1})
			if i >= idleJobs {
				g.send(deleter, "job:1", Effect{Keys: 1})
			}
		}
		require.Equal(t, want, g.counts())
	}
}

func TestFamiliesIgnoreIDs(t *testing.T) {
	for _, c := range [][3]string{
		{"app:order:7", "app:order:x", "app:session:7"}, {"order7", "order88", "session7"},
		{"user:7:cart", "user:a8f:cart", "user:7:session"}, {"v2:order:1", "v2:order:ab12", "v2:job:1"},
	} {
		require.Equal(t, familyOf([]byte(c[0])), familyOf([]byte(c[1])), c)
		require.NotEqual(t, familyOf([]byte(c[0])), familyOf([]byte(c[2])), c)
	}
}

func TestABusyApplicationNeitherHidesNorJoinsAShellLoop(t *testing.T) {
	g := withKeys(2000)
	for range 600 {
		g.now += 10 * time.Millisecond
		g.shell("order:1")
		g.app("session:1", Effect{Keys: -5})
		g.app("session:1", Effect{Keys: 2})
		g.app("job:1", Effect{Keys: 1, Taken: 1})
	}
	require.Equal(t, []int64{600}, g.counts())
	require.True(t, g.Found()[0].Deleters)
	require.Equal(t, uint64(1), g.Found()[0].First.Slot)
}

func TestTurnoverInRandomFamiliesIsNone(t *testing.T) {
	g := withKeys(1000)
	name := func(i int) string { return fmt.Sprintf("user:%c%c%c:cart", 'a'+i%26, 'a'+i/26%26, 'a'+i/676%26) }
	for i := range 15_000 {
		g.now += time.Millisecond
		g.writeKeys("web", name(i+1000), Effect{Keys: -1})
		g.shell(name(i))
	}
	require.Empty(t, g.counts())
}

func TestAPaidBeginningBelongsToTheRunOfADeleter(t *testing.T) {
	g := withKeys(2000)
	g.app("", Effect{Taken: 1})
	g.app("", Effect{Taken: 50})
	for range 600 {
		g.slot++
		g.send(clienttag.New("host:2", "").AsDeleter(), "order:1", Effect{Keys: 1})
	}
	require.Equal(t, []int64{600}, g.counts())
}

func TestADeleterThatWritesDataKeepsItsRun(t *testing.T) {
	g := withKeys(1000)
	for range 150 {
		g.slot++
		g.send(clienttag.New("host:1", "").AsDeleter(), "order:1", Effect{Keys: 1})
	}
	g.app("order:1", Effect{Keys: 1})
	require.Equal(t, []int64{151}, g.counts())
	require.False(t, g.Found()[0].Deleters)
}

func TestOneLargeWriteIsAnnouncedWithoutTheLogoutsAroundIt(t *testing.T) {
	g := withKeys(2000)
	g.app("session:1", Effect{Keys: 1})
	g.writeKeys("host", "order:1", Effect{Keys: 500})
	g.app("session:1", Effect{Keys: 1})
	require.Equal(t, []int64{500}, g.counts())
	require.Equal(t, g.Found()[0].First, g.Found()[0].Last.Position)
}

func TestAFewGetdelsStayOutOfADeletion(t *testing.T) {
	g := withKeys(2000)
	for range 300 {
		g.writeKeys("host", "order:1", Effect{Keys: 1})
	}
	g.app("token:1", Effect{Keys: 1, Removal: true})
	d := g.Found()[0]
	require.Equal(t, []any{int64(300), int64(1), false, uint64(300)}, []any{d.Keys, d.LeftOut, d.Removal, d.Last.Slot})
}

func TestTheRestOfAnUndoneLoopIsAnnounced(t *testing.T) {
	for name, del := range map[string]func(*group, string){
		"shell":          (*group).shell,
		"one connection": func(g *group, key string) { g.app(key, Effect{Keys: 1}) },
	} {
		g := withKeys(400)
		undo := func(after time.Duration) {
			g.now += after
			g.Forget(func(Position) bool { return true })
		}
		for _, batch := range []int64{150, 80, 3, 1} {
			first := g.slot + 1
			for range batch {
				del(g, "order:1")
			}
			require.Equal(t, []int64{batch}, g.counts(), name)
			require.Equal(t, first, g.Found()[0].First.Slot, name)
			undo(pause / 2)
			del(g, "session:1")
			require.Empty(t, g.counts(), "%s: another kind of key", name)
		}
		undo(pause)
		del(g, "order:1")
		require.Empty(t, g.counts(), "%s: the loop has ended", name)
	}
}

func TestAnApplicationResumesNoUndoneLoopOnItsHost(t *testing.T) {
	g := withKeys(400)
	for range 150 {
		g.slot++
		g.send(clienttag.New("host:2", "").AsDeleter(), "order:1", Effect{Keys: 1})
	}
	g.Forget(func(Position) bool { return true })
	g.app("order:1", Effect{Keys: 1})
	require.Empty(t, g.counts())
}

func TestTheFlushesOfOneProgramAreOneAnnouncement(t *testing.T) {
	g := withKeys(1e6)
	g.write("suite", Effect{Flushed: 2000})
	g.write("other", Effect{Flushed: 7})
	for range 24 {
		g.now += flushPause - 1
		g.write("suite", Effect{Flushed: 5})
	}
	require.Equal(t, []int64{2120, 7}, g.counts())
	joined := g.Found()[0]
	require.Equal(t, []uint64{1, g.slot}, []uint64{joined.First.Slot, joined.Last.Slot})
	require.False(t, joined.OneConnection)
	g.now += flushPause
	g.write("suite", Effect{Flushed: 5})
	require.Equal(t, []int64{2120, 7, 5}, g.counts())
}

func TestAFlushJoinsThoseFromBeforeARestart(t *testing.T) {
	g := withKeys(1000)
	g.slot = 1
	first := Write{Position: Position{1, 1}, Time: g.now, Client: clienttag.New("suite:1", ""), Command: "flushdb"}
	g.Recall([]Deletion{{First: first.Position, Last: first, Keys: 500}})
	g.write("suite", Effect{Flushed: 5})
	require.Equal(t, []int64{505}, g.counts())
}

func TestThePastHasTheDeletionsThatLeftTheList(t *testing.T) {
	var w Watch
	for slot := range uint64(maxFound + 1) {
		w.report(Deletion{First: Position{Slot: slot}, Keys: int64(slot)})
	}
	w.Forget(func(first Position) bool { return first.Slot == 2 })
	require.Equal(t, []Deletion{{}, {First: Position{Slot: 2}, Keys: 2}}, w.Past())
	for slot := range uint64(2 * maxPast) {
		w.report(Deletion{First: Position{Slot: 100 + slot}})
	}
	require.Len(t, w.Past(), maxPast)
}
