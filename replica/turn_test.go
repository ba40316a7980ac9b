package replica

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"diskv/paxos"

	"github.com/stretchr/testify/require"
)

// heavy returns a group in which every command and query takes a whole turn.
func heavy(t *testing.T, size int, opts Options) *rig {
	t.Helper()
	g := formed(t, size, opts)
	for _, m := range g.members {
		m.machine().cost = m.r.opts.TurnWork
	}
	return g
}

// counting returns n commands that set a key to 1, 2, ...
func counting(key string, n int) []string {
	commands := make([]string, n)
	for i := range commands {
		commands[i] = fmt.Sprintf("set %s %d", key, i+1)
	}
	return commands
}

func TestOutputExecutesOneTurn(t *testing.T) {
	m := heavy(t, 1, Options{}).leader()
	m.propose(counting("a", 3)...)
	m.r.LogDurable(m.pending[0].sync)
	for i, want := range []Token{"set a 1", "set a 2", "set a 3", "stale", "first", "second"} {
		out := m.r.Output()
		require.Len(t, out.Replies, 1)
		require.Equal(t, want, out.Replies[0].Token)
		require.Equal(t, strconv.Itoa(min(i+1, 3)), string(out.Replies[0].Data), "a query sees whole slots")
		require.Equal(t, want != "second", out.More)
		if i == 0 {
			m.r.ReadStale("stale", []byte("get a"), &Allowance{Bytes: 1})
			m.r.Read("first", []byte("get a"))
			m.r.Read("second", []byte("get a"))
		}
	}
}

// The backlog lasts for many timeouts, on the leader or only on the followers.
func TestBacklogEndsNoRequest(t *testing.T) {
	for _, fastLeader := range []bool{false, true} {
		g := heavy(t, 3, Options{RequestTimeout: time.Second})
		lead := g.leader()
		if fastLeader {
			lead.machine().cost = 0
		}
		ballot := lead.r.core.Promised()
		lead.propose(counting("a", 1000)...)
		g.run(time.Second)
		lead.propose("set b 1")
		lead.read("read", "get a")
		g.run(3 * time.Second)
		require.Zero(t, lead.outcome("set b 1"), "the group is as fast as its majority")
		g.run(10 * time.Second)
		require.Len(t, lead.replies, 1002)
		for token, reply := range lead.replies {
			require.Equal(t, Done, reply.Outcome, token)
		}
		require.Equal(t, ballot, lead.r.core.Promised())
		g.requireConverged()
	}
}

func TestBusyMemberGetsNoEntries(t *testing.T) {
	g := formed(t, 3, Options{IdleTime: time.Hour})
	slow := g.followers()[0]
	slow.machine().cost = slow.r.opts.TurnWork
	g.leader().propose(counting("a", 500)...)
	g.run(time.Second)
	last := slow.r.core.Last()
	g.set("set b 1")
	require.Equal(t, last, slow.r.core.Last())
	g.run(5 * time.Second)
	g.requireConverged()
}

func TestQueriesDoNotStarveEntries(t *testing.T) {
	g := heavy(t, 1, Options{})
	m := g.leader()
	m.propose("set a 1")
	for i := range 100 {
		m.r.Read(i, []byte("get a"))
		if i%10 == 9 {
			g.run(30 * time.Millisecond)
		}
	}
	require.NotEmpty(t, m.r.reads.ready.queue)
	require.Equal(t, Done, m.outcome("set a 1"))
}

func TestSnapshotWaitsForTheEndOfTheSlot(t *testing.T) {
	g := heavy(t, 1, Options{})
	m := g.leader()
	g.set("set b 1")
	m.propose(counting("a", 10)...)
	g.settle()
	require.True(t, m.r.TakeSnapshot())
	g.run(time.Second)
	require.NotEmpty(t, m.snapshots)
	m.crash()
	m.start()
	g.run(time.Second)
	require.Equal(t, 11, m.machine().commands)
}

func TestRequestedSnapshotCoversEveryReply(t *testing.T) {
	g := heavy(t, 1, Options{IdleTime: time.Hour})
	m := g.leader()
	g.set("set b 1")
	require.True(t, m.r.TakeSnapshot())
	g.run(time.Second)
	m.propose(counting("c", 10)...)
	g.settle()
	require.Equal(t, Done, m.outcome("set c 1"))
	require.Zero(t, m.outcome("set c 10"))
	require.Equal(t, m.replies["set c 1"].Slot, m.r.Status().Begun)
	require.True(t, m.r.TakeSnapshot())
	g.run(time.Second)
	require.Equal(t, m.replies["set c 1"].Slot, m.r.Status().Snapshot.Slot)
}

func TestACongestedMemberWaitsWithoutAFault(t *testing.T) {
	g := formed(t, 3, Options{RequestTimeout: time.Second})
	lead := g.leader()
	ballot := lead.r.core.Promised()
	lead.r.Congest(true)
	lead.propose("set a 1")
	lead.read("read", "get a")
	g.run(5 * time.Second)
	require.Empty(t, lead.replies)
	require.False(t, lead.r.hasWork(), "the driver must not spin")

	lead.r.Congest(false)
	g.run(time.Second)
	require.Equal(t, Done, lead.outcome("set a 1"))
	require.Equal(t, Done, lead.outcome("read"))
	require.Equal(t, ballot, lead.r.core.Promised())
}

// pauser is a machine that only keeps its function for pauses.
type pauser struct{ pause func() bool }

func (p *pauser) PauseEvery(_ int, pause func() bool) { p.pause = pause }

func TestRunnerContinuesAPausedCommandOrDropsIt(t *testing.T) {
	var machine pauser
	var outcomes []bool
	n := runner{turn: &execution{left: 100}}
	n.start(&machine, 1, func() error {
		if machine.pause() {
			machine.pause()
		}
		outcomes = append(outcomes, n.returned())
		return nil
	})
	for now := range time.Duration(2) {
		require.NoError(t, n.resume(1+now))
		require.Equal(t, execution{paused: true}, *n.turn)
		require.Equal(t, time.Duration(1), n.pausedAt)
	}
	require.NoError(t, n.resume(3))
	require.True(t, n.turn.whole())

	require.NoError(t, n.resume(4))
	n.close()
	require.Equal(t, []bool{true, false}, outcomes)
}

func TestAFollowerLogsTheNextSlotBeforeItAppliesALongOne(t *testing.T) {
	for size, logsFirst := range map[int]bool{1: false, longEntry: true} {
		g := formed(t, 3, Options{})
		leader, late := g.leader(), g.followers()[0]
		leader.slow = true
		leader.propose("set a " + strings.Repeat("v", size))
		g.followers()[1].slow = true
		g.settle()
		before := late.r.Applied()

		var held []paxos.Envelope
		g.filter = func(e paxos.Envelope) bool {
			if e.To == late.index {
				held = append(held, e)
			}
			return e.To != late.index
		}
		leader.slow = false
		g.followers()[1].slow = false
		g.settle()
		g.set("set b 1")
		for _, e := range held {
			late.r.Receive(e)
		}
		out := late.r.Output()
		require.NotEmpty(t, out.Records)
		require.Equal(t, logsFirst, out.More)
		require.Equal(t, logsFirst, late.r.Applied() == before)
		late.r.Output()
		require.Greater(t, late.r.Applied(), before)
	}
}
