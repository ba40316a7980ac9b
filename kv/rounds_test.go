package kv_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// at returns the number of a place in a round.
func at(round, place int) int { return relay.FirstShared + round*relay.RoundSize + place }

// newSharer is newHolder at the level at which the operations of a round share a session.
func newSharer(t *testing.T) (_ *machine, session func(int) kv.SessionID) {
	t.Helper()
	m, session := newHolder(t)
	m.store.RaiseLevel(release.SharedSessions)
	return m, session
}

func (m *machine) heldReplies() int64 {
	held, _ := m.store.HeldReplies()
	return held
}

func TestASessionKeepsEachReplyOfItsRound(t *testing.T) {
	m, session := newSharer(t)
	do := func(round, place int, line string) string { return once(session(1), at(round, place), "n", line) }
	m.exactly(
		do(0, 0, "INCR n"), ":1\r\n",
		do(0, 1, "GET n"), "$1\r\n1\r\n",
		do(0, 3, "INCR n"), ":2\r\n", // its member has refused place 2
		do(0, 5, "DISKV.REVOKE"), ":0\r\n",
	)
	m.store = copyOf(t, m.store)
	m.exactly(
		do(0, 5, "INCR n"), relay.Revoked,
		do(0, 4, "INCR n"), relay.Revoked,
		do(0, 4, "DISKV.REVOKE"), ":0\r\n",
		do(0, 3, "DISKV.REVOKE"), kept(":2\r\n"),
		do(0, 3, "INCR n"), ":2\r\n",
		do(0, 2, "INCR n"), relay.Revoked,
		do(0, 1, "DISKV.REVOKE"), kept("$1\r\n1\r\n"),
		do(0, 0, "INCR n"), ":1\r\n",
		do(1, 1, "INCR n"), ":3\r\n",
		do(1, 0, "DISKV.REVOKE"), ":0\r\n",
	)
	require.Contains(t, m.do(do(0, 6, "INCR n")), "-STALESEQ operation")
	require.Equal(t, 1, m.store.Sessions())
	m.as("+@all ~*").exactly(do(1, 1, "DISKV.REVOKE"), foreignSession)
}

func TestOnlyAProxyAtItsLevelSharesASession(t *testing.T) {
	early, session := newHolder(t)
	user, _ := newSharer(t)
	user.owner = kv.OwnedByUser
	for _, m := range []*machine{early, user} {
		m.mustDo(once(session(1), at(0, 0), "n", "INCR n"), once(session(1), at(0, 1), "n", "INCR n"))
		require.Contains(t, m.do(once(session(1), at(0, 0), "n", "INCR n")), "-STALESEQ operation")
	}
}

func TestAnEarlyReceiptLetsARoundGoOnButRevokesNothing(t *testing.T) {
	m, session := newSharer(t)
	do := func(place int, line string) string { return once(session(1), at(0, place), "n", line) }
	m.mustDo(do(0, "INCR n"), do(1, "INCR n"))
	before := m.store.Memory()
	m.mustDo(fmt.Sprintf("DISKV.REVOKE ACK %s:%d", session(1), at(0, 2)))
	require.Less(t, m.store.Memory(), before)
	m.exactly(do(2, "INCR n"), ":3\r\n", do(2, "DISKV.REVOKE"), kept(":3\r\n"))
	m.store = copyOf(t, m.store)
	for place := range 2 {
		require.Contains(t, m.do(do(place, "DISKV.REVOKE")), "has forgotten the outcome")
		require.Contains(t, m.do(do(place, "INCR n")), "has forgotten the outcome")
	}
}

func TestEachReplyOfARoundIsHeldInItsOwnClass(t *testing.T) {
	m, session := newSharer(t)
	m.mustDo("SETRANGE {k}large 599999 x", "SETRANGE {k}short 999 x")
	do := func(round, place int, line string) string {
		return m.do(once(session(1), at(round, place), "{k}", line))
	}
	large, short := do(0, 0, "GETEX {k}large"), do(0, 1, "GETEX {k}short")
	require.Equal(t, large, do(0, 2, "GETEX {k}large"))
	m.store = copyOf(t, m.store)
	require.Equal(t, "-"+verdict.CannotHold+"\r\n", do(0, 3, "GETDEL {k}large"))
	require.Equal(t, short, do(0, 4, "GETEX {k}short"))
	require.EqualValues(t, 2*len(large+short), m.heldReplies())

	require.Equal(t, large, do(1, 0, "GETDEL {k}large"), "the next round takes the space of this one")
	m.mustDo(fmt.Sprintf("DISKV.REVOKE ACK %s:%d", session(1), at(0, 4)))
	require.EqualValues(t, len(large), m.heldReplies())
	m.mustDo(fmt.Sprintf("DISKV.REVOKE ACK %s:%d", session(1), at(1, 9)))
	require.Zero(t, m.heldReplies())
}

func TestAnAbandonedRoundGivesWayAndKeepsItsOutcomes(t *testing.T) {
	m, session := newSharer(t)
	m.mustDo("SETRANGE {k}large 599999 x")
	do := func(n, place int, line string) string { return m.do(once(session(n), at(0, place), "{k}", line)) }
	var large string
	for n := 1; n <= 2; n++ {
		do(n, 0, "INCR {k}n")
		large = do(n, 2, "GETEX {k}large")
	}
	for _, wait := range []time.Duration{time.Minute, 10 * time.Second} {
		m.sleep(wait)
		require.Equal(t, "-"+verdict.CannotHold+"\r\n", do(3, 0, "GETEX {k}large"))
		m.store = copyOf(t, m.store)
		m.mustDo(fmt.Sprintf("DISKV.REVOKE RENEW %s:%d", session(2), at(0, 5)))
	}
	require.Equal(t, large, do(3, 0, "GETEX {k}large"))
	require.Equal(t, kept(large), do(2, 2, "DISKV.REVOKE"))
	require.Contains(t, do(1, 2, "DISKV.REVOKE"), "-REPLYNOTKEPT")
	require.Equal(t, ":0\r\n", do(1, 1, "DISKV.REVOKE"))
	require.Equal(t, kept(":1\r\n"), do(1, 0, "DISKV.REVOKE"))
}

func TestTheSmallRepliesOfAllRoundsAreBounded(t *testing.T) {
	m, session := newSharer(t)
	m.maxValue = 1000 // and the share is twice that
	done := 0
	for m.do(once(session(1+done/50), at(0, done%50), "n", "SET n 1")) == "+OK\r\n" {
		done++
		require.Less(t, done, 200)
	}
	require.Greater(t, done, 150)
	m.exactly(
		once(session(9), at(0, 0), "n", "INCR n"), "-"+verdict.CannotHold+"\r\n",
		once(session(9), at(0, 0), "n", "DISKV.REVOKE"), ":0\r\n",
		once(session(10), 1, "n", "INCR n"), ":2\r\n",
		once(session(1), at(1, 0), "n", "INCR n"), ":3\r\n",
	)
}

func TestTheLongestRoundFitsAnImage(t *testing.T) {
	m, session := newSharer(t)
	m.maxValue = 128 << 20
	m.mustDo(fmt.Sprintf("SETRANGE v %d x", 32<<20-100))
	do := func(place int, line string) string { return m.do(once(session(1), at(0, place), "v", line)) }
	for place := range 2 {
		require.Greater(t, len(do(place, "GETEX v")), 31<<20)
	}
	require.Equal(t, "-"+verdict.LongRead+"\r\n", do(2, "DEL v"))
	m.store = copyOf(t, m.store)
	require.Greater(t, len(do(1, "DISKV.REVOKE")), 31<<20)
	m.exactly(once(session(1), at(1, 0), "v", "DEL v"), ":1\r\n")
}

func TestALateRoundRunsNothingTwiceAfterItsShardHasMoved(t *testing.T) {
	c := configs(give(1, 0, shard.Count-1), give(2, 8000, 12500))
	a, b := newGroup(t, 1), newGroup(t, 2)
	for _, m := range []*machine{a, b} {
		m.store.RaiseLevel(release.SharedSessions)
		m.owner = kv.OwnedByProxy
	}
	id := kv.NewSessionID(a.now, 7)
	a.take(c[1], c[0])
	a.mustDo(once(id, at(0, 0), "foo", "INCR foo"), once(id, at(0, 1), "foo", "INCR foo"))
	a.take(c[2], nil)
	b.take(c[2], c[1])
	b.pull(a, 1<<20)
	for place := range 2 {
		require.True(t, strings.HasPrefix(b.do(once(id, at(0, place), "foo", "INCR foo")), "-"), place)
	}
	b.exactly(once(id, at(0, 2), "foo", "INCR foo"), ":3\r\n")
	require.Contains(t, b.do(once(id, at(0, 0), "foo", "DISKV.REVOKE")), "has forgotten the outcome")
}
