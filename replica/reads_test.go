package replica

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestReads(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	lead := g.leader()
	slots := lead.r.core.Last()
	lead.read("r1", "get a")
	lead.read("r2", "get b")
	require.Zero(t, lead.outcome("r1"), "not before a majority has confirmed the leader")
	g.settle()
	require.Equal(t, "1", string(lead.replies["r1"].Data))
	require.Equal(t, "nil", string(lead.replies["r2"].Data))
	require.Equal(t, slots, lead.r.core.Last(), "reads write nothing")

	// Every later read sees an acknowledged write.
	for i := range 20 {
		g.set(fmt.Sprintf("set a v%d", i))
		lead.read(fmt.Sprint("s", i), "get a")
		g.settle()
		require.Equal(t, fmt.Sprint("v", i), string(lead.replies[fmt.Sprint("s", i)].Data))
	}

	g.isolate(lead)
	g.run(300 * time.Millisecond)
	lead.read("late", "get a")
	g.run(time.Second)
	require.Equal(t, NotLeader, lead.outcome("late"), "an isolated leader answers nothing")
}

// A read may depend on a key that expires between log time and now. Log time
// then advances first, so that no replica ever answers differently.
func TestTimeEntry(t *testing.T) {
	g := formed(t, 3, Options{})
	lead := g.leader()
	now, _ := lead.r.LeaderTime()
	deadline := now + int64(time.Second)
	g.set(fmt.Sprintf("set a 1 %d", deadline))
	slots := lead.r.core.Last()

	lead.read("early", "get a")
	g.settle()
	require.Equal(t, "1", string(lead.replies["early"].Data))
	require.Equal(t, slots, lead.r.core.Last())

	g.run(1100 * time.Millisecond)
	require.Less(t, lead.r.clock.Applied(), deadline, "log time stands still without batches")
	lead.read("r1", "get a")
	lead.read("r2", "get a")
	g.settle()
	require.Equal(t, "nil", string(lead.replies["r1"].Data))
	require.Equal(t, "nil", string(lead.replies["r2"].Data))
	require.Equal(t, slots+1, lead.r.core.Last(), "one time entry for both")
	require.GreaterOrEqual(t, lead.r.clock.Applied(), deadline)

	lead.read("r3", "get a")
	g.settle()
	require.Equal(t, "nil", string(lead.replies["r3"].Data))
	require.Equal(t, slots+1, lead.r.core.Last(), "expired for good")
	g.requireConverged()
}

// A query that waits for a time entry is refused when the leadership ends. No
// query gets two answers.
func TestTimeEntryOfDeposedLeader(t *testing.T) {
	g := formed(t, 3, Options{})
	lead := g.leader()
	now, _ := lead.r.LeaderTime()
	g.set(fmt.Sprintf("set a 1 %d", now+int64(time.Second)))
	g.run(1100 * time.Millisecond)
	lead.slow = true
	lead.read("r", "get a")
	g.settle()
	require.NotZero(t, lead.r.reads.timeEntry.slot, "the time entry waits for the leader's disk")
	require.Zero(t, lead.outcome("r"))
	g.isolate(lead)
	g.run(time.Second)
	require.Equal(t, NotLeader, lead.outcome("r"))
	lead.slow = false
	g.heal()
	g.requireConverged()

	// During a leadership transfer no time entry can be proposed.
	lead = g.leader()
	now, _ = lead.r.LeaderTime()
	g.set(fmt.Sprintf("set b 1 %d", now+int64(time.Second)))
	g.run(1100 * time.Millisecond)
	require.True(t, lead.r.TransferLeadership())
	lead.read("q", "get b")
	g.settle()
	require.Equal(t, NotLeader, lead.outcome("q"))
}

// Queries whose replies would take too much memory together are not executed.
// They are always the last ones, even if one query waits for a time entry.
func TestAllowanceDefersTheLastQueries(t *testing.T) {
	g := formed(t, 3, Options{})
	lead := g.leader()
	now, _ := lead.r.LeaderTime()
	g.set("set a 0123456789")
	g.set(fmt.Sprintf("set short 1 %d", now+int64(time.Second)))
	ask := func(names string, allow *Allowance, queries ...string) []Outcome {
		for i, q := range queries {
			lead.r.ReadWithin(fmt.Sprint(names, i), []byte(q), allow)
		}
		lead.carryOut()
		g.settle()
		var out []Outcome
		for i := range queries {
			out = append(out, lead.outcome(fmt.Sprint(names, i)))
		}
		return out
	}
	require.Equal(t, []Outcome{Done, Done, Deferred, Deferred}, ask("x", &Allowance{Bytes: 15}, "get a", "get a", "get a", "get b"),
		"the reply that exceeds it is given")
	require.Equal(t, []Outcome{Done, Done}, ask("y", &Allowance{Bytes: 1 << 20}, "get a", "get a"))

	g.run(1100 * time.Millisecond)
	require.Equal(t, []Outcome{Done, Done, Done, Deferred}, ask("z", &Allowance{Bytes: 15}, "get a", "get short", "get a", "get a"))
	require.Equal(t, "nil", string(lead.replies["z1"].Data))
}

// Every member with a leader answers from its last applied slot. A member
// without a leader or without its disk does not answer.
func TestReadStale(t *testing.T) {
	g := formed(t, 3, Options{})
	g.set("set a 1")
	g.run(time.Second)
	lead, follower := g.leader(), g.followers()[0]
	read := func(m *member) string {
		allow := &Allowance{Bytes: 1}
		m.r.ReadStale(allow, []byte("get a"), allow)
		m.carryOut()
		if m.replies[allow].Outcome == NotLeader {
			return "refused"
		}
		return string(m.replies[allow].Data)
	}
	require.Equal(t, "1", read(follower))
	require.Equal(t, "1", read(lead))

	now, _ := lead.r.LeaderTime()
	g.set(fmt.Sprintf("set a 2 %d", now+int64(time.Second)))
	g.run(1100 * time.Millisecond)
	require.Equal(t, "2", read(follower), "it is there as of the slot's log time")

	g.isolate(follower)
	g.set("set a 3")
	require.Equal(t, "2", read(follower), "it lags")
	g.run(5 * time.Second)
	require.Equal(t, "refused", read(follower), "it hears of no leader")
	g.heal()
	g.requireConverged()
	require.Equal(t, "3", read(follower))

	follower.crash()
	follower.loseDisk()
	follower.start()
	refused := false
	for i := 0; follower.identity.Phase != PhaseMember; i++ {
		require.Less(t, i, 500, "it is readmitted")
		require.Equal(t, "refused", read(follower), "it recovers: it may have applied less than it has shown")
		refused = refused || follower.r.core != nil && follower.r.core.Applied() > 0
		g.run(10 * time.Millisecond)
	}
	require.True(t, refused, "also when it has applied something")
	g.requireConverged()
	require.Equal(t, "3", read(follower))
}

// Small replies are allowed although the shared allowance is spent.
func TestSharedAllowanceRefusesLargeReplies(t *testing.T) {
	shared := Allowance{Bytes: 1}
	first := Allowance{Bytes: 1 << 20, Shared: &shared}
	require.True(t, first.hasRoom(smallReply+1), "the reply that exceeds it")
	first.take(smallReply + 1)
	require.True(t, first.hasRoom(smallReply))
	first.take(smallReply)
	require.False(t, first.hasRoom(smallReply+1))
	second := Allowance{Bytes: 1 << 20, Shared: &shared}
	require.True(t, second.hasRoom(5))
	second.take(5)
}

func TestLargeRepliesWaitForTheSharedAllowance(t *testing.T) {
	g := formed(t, 1, Options{})
	g.set("set large " + strings.Repeat("v", smallReply+1))
	m, shared := g.leader(), &Allowance{}
	read := func(query string, tokens ...string) {
		allow := &Allowance{Bytes: 1 << 20, Shared: shared}
		for _, token := range tokens {
			m.r.ReadWithin(token, []byte(query), allow)
		}
	}
	read("get large", "first of two", "second of two")
	read("get large", "single")
	read("get small", "small")
	for _, want := range [][]Outcome{{Done, 0, 0, 0}, {Done, Done, 0, 0}, {Done, Done, Done, Deferred}} {
		g.run(2 * DefaultRequestTimeout)
		require.Equal(t, want, []Outcome{m.outcome("small"), m.outcome("single"), m.outcome("first of two"), m.outcome("second of two")})
		shared.Bytes = 1
	}
}

// askedLeader records the ids of a follower's requests.
type askedLeader []uint64

func (l *askedLeader) AskRead(id uint64, _ bool) bool {
	*l = append(*l, id)
	return true
}

func TestReadIndexServesOnlyEarlierReadsOfItsBallot(t *testing.T) {
	var asked askedLeader
	rs, ballot := newReads(new(outbox)), paxos.Ballot{Round: 1}
	rs.setBallot(ballot, false)
	ask := func() { rs.askLeader(0, time.Second, &asked, rand.New(rand.NewPCG(1, 2))) }
	answer := func(request int, slot paxos.Slot) {
		rs.onReadIndex(paxos.ReadIndex{Ballot: ballot, ID: asked[request], Slot: slot})
	}
	rs.follower.add(query{token: "early"})
	ask()
	rs.follower.add(query{token: "late"})
	ask()
	answer(0, 5)
	rs.release(4, 9)
	require.False(t, rs.runnable())
	rs.release(5, 9)
	require.Equal(t, "early", rs.ready.take().token)
	require.False(t, rs.runnable())

	answer(1, 6)
	rs.setBallot(paxos.Ballot{Round: 2}, false)
	rs.release(6, 9)
	require.False(t, rs.runnable(), "the old leader's slot may have stayed empty")
	ask()
	require.Len(t, asked, 3)
}

func TestReadsOfAnAllowanceWaitBehindOneThatNeedsATimeEntry(t *testing.T) {
	var out outbox
	rs, allow := newReads(&out), &Allowance{Bytes: 100}
	rs.leader.add(query{token: "first", allow: allow})
	rs.leader.add(query{token: "second", allow: allow})
	id, _ := rs.leader.confirmGathered()
	require.False(t, rs.runnable())
	rs.endRound(paxos.ReadState{ID: id, OK: true}, 1, 3)
	require.False(t, rs.ready.precedes(3))
	require.True(t, rs.ready.precedes(4))

	rs.finish(new(rs.ready.take()), nil, nil, false)
	require.Equal(t, behindTimeEntry, allow.queueObstacle())
	rs.divert(new(rs.ready.take()), obstacle{kind: behindTimeEntry}, true)
	require.True(t, rs.timeEntry.wanted)
	rs.timeProposed(4, true)
	rs.release(4, 9)
	require.True(t, rs.finish(new(rs.ready.take()), []byte("reply"), nil, true))
	rs.stepDown()
	require.Equal(t, []Reply{{Token: "first", Outcome: Done, Data: []byte("reply")}, {Token: "second", Outcome: NotLeader}}, out.Replies)
}
