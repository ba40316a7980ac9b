package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/internal/state/origin"
	"diskv/paxos"
	"diskv/replica/internal/fakecold"
	"diskv/replica/internal/transfer"
)

// coldMachine loads values as the store does. A query opens all its keys, but declares only that of a get. The commands add and
// poke are a set that opens its key first, and only add declares it. Begin opens the key reaped.
type coldMachine struct {
	*leasingMachine
	disk *fakecold.Machine
}

func (m *coldMachine) Values() cold.Machine        { return m.disk }
func (m *coldMachine) PauseEvery(int, func() bool) {}

func (m *coldMachine) Begin(slot uint64, logTime int64) {
	_ = m.disk.Open("reaped", true)
	m.disk.Change("reaped")
	m.leasingMachine.Begin(slot, logTime)
}

func (m *coldMachine) Apply(dst, command []byte) []byte {
	_, body, _ := origin.Cut(command)
	if w := wordsOf(body); len(w) == 3 {
		if w[0] == "set" {
			m.disk.Change(w[1])
		}
		if err := m.disk.Open(w[1], true); err != nil {
			return append(dst, "useless"...)
		}
		m.disk.Change(w[1])
	}
	return m.leasingMachine.Apply(dst, command)
}

func (m *coldMachine) QueryOn(terms QueryTerms, dst []byte, now int64, query []byte) ([]byte, LongRead, bool) {
	for _, key := range strings.Fields(string(query))[1:] {
		if err := m.disk.Open(key, false); err != nil {
			return fmt.Append(dst, err), nil, !errors.Is(err, cold.ErrLater)
		}
	}
	return m.leasingMachine.QueryOn(terms, dst, now, query)
}

func (m *member) disk() *fakecold.Machine { return m.r.Machine().(*coldMachine).disk }

func (m *member) rot(key string) { m.disk().Fetch(key).File.(*fakecold.File).Rot() }

// coldGroup returns a group with the key hot, and with the cold keys a and b. Each value is its key.
func coldGroup(t *testing.T, size int) *rig {
	t.Helper()
	g := newRig(t, size, Options{PauseWork: 1 << 20, IdleTime: time.Hour})
	g.cold = true
	g.startAll()
	t.Cleanup(func() {
		for _, m := range g.members {
			m.r.Close()
		}
	})
	g.run(3 * time.Second)
	g.set("set hot hot")
	g.setCold("a", "b")
	return g
}

func (g *rig) setCold(keys ...string) {
	for _, key := range keys {
		g.set("set " + key + " " + key)
	}
	g.run(50 * time.Millisecond)
	for _, m := range g.members {
		for _, key := range keys {
			m.disk().Put(key, key)
		}
	}
}

// ask passes a pipeline of queries to m, and lets a moment pass.
func (m *member) ask(queries ...string) (replies func() []string) {
	_, replies = m.pipeline(queries...)
	m.rig.run(20 * time.Millisecond)
	return replies
}

// mend ends slowTasks.
func (m *member) mend() {
	m.slowTasks = false
	m.rig.run(time.Second)
	require.Empty(m.rig.t, m.disk().Pinned)
}

// atEachRole runs a test at a single node, at a leader and at a follower.
func atEachRole(t *testing.T, test func(t *testing.T, g *rig, m *member)) {
	t.Helper()
	for role, size := range map[string]int{"single": 1, "leader": 3, "follower": 3} {
		t.Run(role, func(t *testing.T) {
			g := coldGroup(t, size)
			m := g.leader()
			if role == "follower" {
				m = g.followers()[0]
			}
			test(t, g, m)
		})
	}
}

func TestColdQueryDelaysOnlyItsConnection(t *testing.T) {
	atEachRole(t, func(t *testing.T, g *rig, m *member) {
		t.Helper()
		m.slowTasks = true
		replies := m.ask("get a", "get hot", "get b")
		require.Len(t, m.tasks, 2, "the values of a pipeline are read together")
		require.Equal(t, []string{"hot"}, m.ask("get hot")())
		g.set("set hot new")
		g.run(2 * time.Second)
		require.Equal(t, []string{"", "", ""}, replies())
		require.False(t, m.r.hasWork())
		m.mend()
		require.Equal(t, []string{"a", "new", "b"}, replies())
	})
}

func TestReadsOvertakeAnEntryThatWaitsForOtherKeys(t *testing.T) {
	atEachRole(t, func(t *testing.T, g *rig, m *member) {
		t.Helper()
		g.set("set other old")
		m.slowTasks = true
		g.leader().propose("add a new", "set other new")
		g.run(20 * time.Millisecond)
		require.False(t, m.r.Paused() || m.r.hasWork())
		require.Equal(t, []string{"hot"}, m.ask("get hot")(), "without a lease")
		require.Equal(t, []string{"hot"}, m.ask("get hot")())
		if len(g.members) > 1 { // another member has applied the entry
			touched := m.ask("get other", "get hot")
			m.r.ReadHere("barrier", []byte("get hot"), &Allowance{Bytes: 1})
			g.run(20 * time.Millisecond)
			require.Equal(t, []string{"", ""}, touched())
			require.Zero(t, m.outcome("barrier"))
			m.mend()
			require.Equal(t, []string{"new", "hot"}, touched())
			require.Equal(t, Done, m.outcome("barrier"))
		}
		m.mend()
		require.Equal(t, Done, g.leader().outcome("add a new"))
	})
}

func TestReadsOvertakeAnEntryThatWaitsForItsUpkeep(t *testing.T) {
	atEachRole(t, func(t *testing.T, g *rig, m *member) {
		t.Helper()
		g.setCold("reaped")
		m.disk().Doomed = "reaped"
		m.slowTasks = true
		g.leader().propose("set c new")
		g.run(20 * time.Millisecond)
		require.False(t, m.r.Paused() || m.r.hasWork())
		require.Equal(t, []string{"hot"}, m.ask("get hot")())
		m.mend()
		require.Equal(t, Done, g.leader().outcome("set c new"))
	})
}

func TestReadsOvertakeWithoutLocalReads(t *testing.T) {
	for _, leads := range []bool{false, true} {
		g := coldGroup(t, 3)
		m := g.followers()[0]
		if leads {
			m = g.leader()
		}
		g.set("set leases off")
		g.set("set other old")
		g.set("set doomed old")
		m.disk().Doomed = "doomed"
		m.slowTasks = true
		g.leader().propose("add a new", "set other new")
		g.run(20 * time.Millisecond)
		m.r.ReadHere("tracked", []byte("get hot"), &Allowance{Bytes: 1, Local: true, AllKeys: true})
		require.Equal(t, []string{"hot"}, m.ask("get hot")())
		require.Equal(t, []string{""}, m.ask("get doomed")())
		touched := m.ask("get other")
		require.Zero(t, m.outcome("tracked"), "the invalidations of the entry come first")
		m.mend()
		require.Equal(t, []string{"new"}, touched())
		require.Equal(t, Done, m.outcome("tracked"))
	}
}

func TestGateLoadsTheValuesOfAnEvictionThatJumpsTheQueue(t *testing.T) {
	m := coldGroup(t, 1).leader()
	m.slowTasks = true
	m.propose("add a new")
	m.r.ProposeEviction("eviction", []byte("add b new"), 1)
	m.rig.run(20 * time.Millisecond)
	require.Len(t, m.tasks, 2)
	m.mend()
	require.Equal(t, Done, m.outcome("eviction"))
	require.Equal(t, Done, m.outcome("add a new"))
}

// undeclared gives m cold keys, and returns a query that opens them without declaring them.
func (m *member) undeclared(keys, length int) (query string) {
	query = "peek hot"
	for i := range keys {
		m.disk().Put(fmt.Sprint(i), strings.Repeat("v", length))
		query += fmt.Sprint(" ", i)
	}
	return query
}

func TestQueryWithManyUndeclaredKeysGivesWayOnASlowDisk(t *testing.T) {
	atEachRole(t, func(t *testing.T, g *rig, m *member) {
		t.Helper()
		m.slowTasks = true
		replies := m.ask(m.undeclared(maxMisses+5, 1), "get a")
		for range maxMisses {
			m.work()
		}
		for i := range 4 {
			m.work()
			g.run(4 * briefPause)
			g.set(fmt.Sprint("set hot ", i))
			require.Equal(t, []string{fmt.Sprint(i)}, m.ask("get hot")())
			g.run(DefaultRequestTimeout / 3)
		}
		require.Equal(t, []string{"", ""}, replies())
		m.mend()
		require.Equal(t, []string{"3", "a"}, replies())
	})
}

func TestBriefPauseIsNoHungDisk(t *testing.T) {
	atEachRole(t, func(t *testing.T, g *rig, m *member) {
		t.Helper()
		g.run(DefaultRequestTimeout)
		m.slowTasks = true
		replies := m.ask(m.undeclared(maxMisses+1, 1))
		for range maxMisses {
			m.work()
		}
		g.now += briefPause / 2
		m.r.Tick(m.time())
		require.True(t, m.r.Paused())
		require.False(t, m.r.values.hung)
		m.mend()
		require.Equal(t, []string{"hot"}, replies())
	})
}

func TestBriefPauseEndsAtALostValue(t *testing.T) {
	m := coldGroup(t, 1).leader()
	query := m.undeclared(maxMisses+2, 1)
	m.rot(fmt.Sprint(maxMisses + 1))
	replies := m.ask(query)
	m.mend()
	require.Contains(t, replies()[0], "is damaged")
}

func TestQueryKeepsABoundedAmountOfValues(t *testing.T) {
	const kept, keys = 2 * maxMisses, 3 * maxMisses
	m := coldGroup(t, 1).leader()
	m.slowTasks = true
	replies := m.ask(m.undeclared(keys, maxKept/kept))
	for range keys {
		m.work()
		require.LessOrEqual(t, len(m.disk().Pinned), kept+kept/4)
	}
	m.mend()
	require.Equal(t, []string{"hot"}, replies())
}

func TestUndeclaredMissPauses(t *testing.T) {
	for key, command := range map[string]string{"c": "poke c new", "reaped": "set c new"} {
		g := coldGroup(t, 3)
		m := g.leader()
		g.setCold(key)
		m.slowTasks = true
		m.propose(command)
		g.run(3 * time.Second)
		require.True(t, m.r.Paused())
		require.False(t, m.r.hasWork())
		require.Same(t, m, g.leader())
		m.mend()
		require.Equal(t, Done, m.outcome(command))
		g.requireConverged()
	}
}

func TestQueryWithManyUndeclaredKeysPausesAtLast(t *testing.T) {
	m := coldGroup(t, 1).leader()
	query := m.undeclared(2*maxMisses, 1)
	m.slowTasks = true
	replies := m.ask(query, "get a")
	for range maxMisses {
		require.False(t, m.r.Paused())
		m.work()
	}
	m.work()
	require.True(t, m.r.Paused())
	m.mend()
	require.Equal(t, []string{"hot", "a"}, replies())
}

func TestHungReadEndsRequestsAndTheLeadership(t *testing.T) {
	atEachRole(t, func(t *testing.T, g *rig, m *member) {
		t.Helper()
		m.slowTasks = true
		m.r.ReadHere("read", []byte("get a"), &Allowance{Bytes: 1})
		g.run(20 * time.Millisecond)
		first := g.leader()
		first.propose("add b new")
		g.run(3 * DefaultRequestTimeout)
		require.Equal(t, NotLeader, m.outcome("read"))
		require.NotZero(t, first.outcome("add b new"))
		require.True(t, m.r.Status().Values.Hung)
		require.Equal(t, len(g.members) == 1, m.r.Serves())
		g.set("set hot new")
		m.mend()
		require.True(t, m.r.Serves())
	})
}

func TestFullMemoryHoldsWrites(t *testing.T) {
	atEachRole(t, func(t *testing.T, g *rig, m *member) {
		t.Helper()
		m.slowTasks = true
		m.disk().Level = cold.Full
		m.carryOut()
		g.leader().propose("set c new")
		require.Equal(t, []string{"hot"}, m.ask("get hot")())
		g.run(2 * DefaultRequestTimeout)
		require.NotContains(t, m.machine().items, "c")
		m.mend()
		require.Equal(t, Done, g.leader().outcome("set c new"))
		g.requireConverged()
	})
}

func TestIdleMemberReplacesASnapshotThatNamesADamagedFile(t *testing.T) {
	atEachRole(t, func(t *testing.T, g *rig, m *member) {
		t.Helper()
		m.r.TakeSnapshot()
		g.run(100 * time.Millisecond)
		first := m.r.Status().Snapshot.Slot
		require.Equal(t, m.r.Applied(), first)
		require.Equal(t, 1, m.disk().Spills)

		m.disk().Level = cold.Due
		m.disk().Next = cold.Result{Released: 1, ReleasedDamaged: true}
		g.run(3 * time.Second)
		require.Equal(t, first+1, m.r.Status().Snapshot.Slot)
		require.Equal(t, first+1, m.r.Applied())
	})
}

func TestFewReleasedFilesGoAfterAWhile(t *testing.T) {
	g := coldGroup(t, 1)
	m := g.leader()
	m.disk().Level = cold.Due
	m.disk().Next.Released = 1
	g.run(releasedTime - time.Second)
	require.Zero(t, m.r.Status().Snapshot.Slot)
	g.run(2 * time.Second)
	require.Equal(t, m.r.Applied(), m.r.Status().Snapshot.Slot)
}

func TestFilesOfAnOvertakenSnapshotGo(t *testing.T) {
	g := coldGroup(t, 3)
	m := g.followers()[0]
	received := SnapshotInfo{Slot: m.r.Applied(), Size: 1 << 30}
	m.r.download.OnOffer(m.r.transferFacts(), transfer.Offer{Snapshot: paxos.SnapshotID(received), Source: g.leader().index})
	m.r.out.SnapshotWrite = nil
	m.r.SnapshotVerified(m.r.snapshotTask().Header)
	g.run(time.Second)
	require.Greater(t, m.r.Status().Snapshot.Slot, received.Slot)
}

func TestLeaderKeepsALogThatIsSmallerThanItsValues(t *testing.T) {
	for writes, transfers := range map[int]bool{1: false, 8: true} {
		g := coldGroup(t, 3)
		lead, m := g.leader(), g.followers()[0]
		g.isolate(m)
		for i := range writes {
			g.set(fmt.Sprint("set large ", i, strings.Repeat("v", tickBytes)))
		}
		lead.r.TakeSnapshot()
		g.run(100 * time.Millisecond)
		g.set("set next slot") // its record has the commit index of the snapshot
		g.run(2 * memberReportInterval)
		require.Equal(t, transfers, lead.r.core.LogStart() > m.r.Applied()+1)
		g.heal()
		g.requireConverged()
		require.Equal(t, lead.r.Status().Snapshot.Slot+1, lead.r.core.LogStart())
	}
}

func TestDamagedValueComesFromAPeer(t *testing.T) {
	g := coldGroup(t, 3)
	for _, m := range g.followers() {
		m.rot("a")
	}
	for _, m := range g.followers() {
		require.Equal(t, []string{"a"}, m.ask("get a")())
		require.EqualValues(t, 1, m.r.Status().Values.Repaired)
	}
}

func TestQueryOfADamagedValueRunsOnTheNewerState(t *testing.T) {
	g := coldGroup(t, 3)
	m := g.followers()[0]
	m.rot("a")
	m.slow = true
	m.slowTasks = true
	replies := m.ask("get a")
	g.leader().propose("set a new")
	g.run(50 * time.Millisecond)
	m.slowTasks = false
	g.run(50 * time.Millisecond)
	require.EqualValues(t, 1, m.r.Status().Values.FailedReads)
	require.Equal(t, []string{""}, replies())
	m.slow = false
	m.mend()
	require.Equal(t, []string{"new"}, replies())
}

func TestMemberReplacesItsStateIfOthersHaveChangedADamagedValue(t *testing.T) {
	for _, leads := range []bool{false, true} {
		for key, command := range map[string]string{"c": "add c new", "d": "poke d new", "reaped": "set e new"} {
			g := coldGroup(t, 3)
			m := g.followers()[0]
			if leads {
				m = g.leader()
			}
			m.submit("set registered yes")
			g.setCold(key)
			m.rot(key)
			m.slowTasks = true
			m.r.Submit("write", []byte(command))
			g.run(100 * time.Millisecond)
			g.filter = func(e paxos.Envelope) bool { _, chunk := e.Message.(paxos.SnapshotChunk); return !chunk }
			m.slowTasks = false
			g.run(2 * time.Second)
			require.True(t, m.r.Status().Values.Reloading, command)
			require.False(t, m.r.Serves())
			require.NotEqual(t, "useless", string(m.replies["write"].Data))

			g.filter = nil
			g.run(3 * time.Second)
			g.requireConverged()
			require.Equal(t, Done, m.outcome("write"), command)
			require.True(t, m.r.Serves())
			require.Zero(t, m.r.Identity().Incarnation.Epoch, "it has kept its vote")
		}
	}
}

func TestMemberKeepsItsStateWhileNoPeerAnswers(t *testing.T) {
	g := coldGroup(t, 3)
	m := g.followers()[0]
	m.rot("a")
	g.filter = func(e paxos.Envelope) bool { _, reply := e.Message.(paxos.ValueReply); return !reply }
	g.set("poke a new")
	g.run(2 * DefaultRequestTimeout)
	require.False(t, m.r.Status().Values.Reloading)
	require.True(t, m.r.Status().Values.Hung)
	m.rot("a") // back again
	g.run(2 * time.Second)
	g.requireConverged()
}

func TestLostValue(t *testing.T) {
	for _, size := range []int{1, 3} {
		g := coldGroup(t, size)
		m := g.leader()
		for _, each := range g.members {
			each.rot("a")
			each.rot("b")
		}
		replies := m.ask("get a", "get hot")()
		require.Contains(t, replies[0], `the value of key "a" is damaged`)
		require.Equal(t, "hot", replies[1])
		require.Equal(t, []string{"a"}, m.r.Status().Values.LostKeys)

		m.submit("set hot new", "add b new", "set a new")
		g.run(100 * time.Millisecond)
		require.Contains(t, string(m.replies["b"].Data), `-IOERR not executed: the value of key "b" is damaged`)
		require.Equal(t, Deferred, m.outcome("a"), "it may depend on the refused command")
		clear(m.replies)
		m.submit("set a new")
		g.run(100 * time.Millisecond)
		require.Equal(t, []string{"new", "new"}, m.ask("get hot", "get a")())
		require.Equal(t, Done, m.outcome("a"))
		require.Zero(t, m.r.proposals.bytes)
		require.Equal(t, []string{"b"}, m.r.Status().Values.LostKeys)

		m.propose("poke b new")
		g.run(100 * time.Millisecond)
		require.Zero(t, m.outcome("poke b new"))
		require.Equal(t, size > 1, m.r.Status().Values.Salvaging)
		g.run(15 * time.Second)
		require.ErrorContains(t, m.r.Output().Outdated, `key "b"`)
		require.ErrorContains(t, m.r.Output().Outdated, map[int]string{1: "diskvlog repair", 3: "diskvlog recover"}[size])
	}
}

func TestReplaySpillsAndStopsAtALostValue(t *testing.T) {
	g := coldGroup(t, 1)
	m := g.leader()
	for _, command := range []string{"add c new", "add d new", "set e new"} {
		g.set(command)
	}
	for _, lost := range []string{"d", "reaped"} {
		machine := g.wrap(newTestMachine()).(*coldMachine)
		sound := machine.disk.Put("c", "old")
		machine.disk.Put(lost, "old").Rot()
		machine.disk.Level = cold.Full
		r, err := New(Config{Identity: m.identity, Machine: machine, Rand: m.r.rand})
		for i := 0; err == nil && i < len(m.log); i++ {
			err = r.Replay(m.log[i])
		}
		require.ErrorAs(t, err, new(*cold.DamageError))
		if lost == "reaped" {
			require.Zero(t, r.Applied())
			continue
		}
		require.Equal(t, m.r.Applied()-2, r.Applied())
		require.Equal(t, 1, sound.ReadsAhead)
		require.Equal(t, 1, machine.disk.Spills)
	}
}
