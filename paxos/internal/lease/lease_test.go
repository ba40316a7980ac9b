package lease

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func TestVoterWithholds(t *testing.T) {
	var v Voter
	v.Confirm(1000*ms, 7, 200*ms)
	require.Equal(t, 1200*ms, v.End())
	v.Confirm(1010*ms, 9, time.Hour)
	require.Equal(t, 1010*ms+Longest, v.End(), "a restart would forget a longer promise")
	v.Release(8)
	require.Equal(t, 1010*ms+Longest, v.End(), "the leader may have begun to lend again")
	v.Release(9)
	require.Zero(t, v.End())
}

func TestNoReleaseEndsTheWaitForOthers(t *testing.T) {
	var started, deposed Voter
	started.Begin(1000 * ms)
	deposed.Confirm(1000*ms, 7, Longest)
	for _, v := range []Voter{started, deposed} {
		v.EnterTerm()
		v.Confirm(1001*ms, 3, 10*ms)
		v.Release(time.Hour)
		require.Equal(t, 1000*ms+Longest, v.End())
	}
}

// grantor returns a leader whose round of 1000 ms a quorum has confirmed.
func grantor(t *testing.T) *Grantor {
	t.Helper()
	g := &Grantor{Length: 200 * ms, Interval: 50 * ms, Patience: 10 * ms}
	require.False(t, g.BeginRound(900*ms), "nobody reads")
	g.Want(1000 * ms)
	require.True(t, g.BeginRound(1000*ms))
	g.Confirmed(1000 * ms)
	return g
}

// lend grants member 1 a lease at slot 5.
func lend(t *testing.T, g *Grantor, now time.Duration, q Request) Grant {
	t.Helper()
	g.Ask(now, 1, q)
	grant, ok := g.Grant(now, 1, 5)
	require.True(t, ok)
	return grant
}

func TestGrantsEndWithTheLeadersLease(t *testing.T) {
	g := grantor(t)
	require.Equal(t, 1180*ms, g.End(), "nine tenths, from the start of the round")
	q := Request{Process: 1, AskedAt: 30 * ms}
	require.Equal(t, Grant{Request: q, Length: 80 * ms, Slot: 5}, lend(t, g, 1100*ms, q))
	require.Equal(t, 1180*ms, g.NextTick(1100*ms))
	require.False(t, g.Expire(1179*ms))
	require.True(t, g.Expire(1180*ms))
	require.False(t, g.Lent())
	g.Ask(1180*ms, 1, q)
	_, ok := g.Grant(1180*ms, 1, 5)
	require.False(t, ok)
}

func TestSlotsWaitForAHolder(t *testing.T) {
	g := grantor(t)
	lend(t, g, 1000*ms, Request{Process: 1, AskedAt: 1})
	require.EqualValues(t, 4, g.Visible(1000*ms, 4))
	require.EqualValues(t, 5, g.Visible(1000*ms, 9), "the lease counts only with the named slot")
	g.Held(1, 2, 9)
	require.EqualValues(t, 5, g.Visible(1000*ms, 9), "another process of the member has them")
	g.Held(1, 1, 8)
	require.EqualValues(t, 8, g.Visible(1000*ms, 9))

	g.Ask(1001*ms, 1, Request{Process: 2, AskedAt: 1})
	_, ok := g.Grant(1001*ms, 1, 9)
	require.False(t, ok, "the earlier process may still read")
	g.Ask(1001*ms, 1, Request{Process: 1, AskedAt: 2})
	renewed, _ := g.Grant(1001*ms, 1, 20)
	require.EqualValues(t, 5, renewed.Slot)
	require.EqualValues(t, 8, g.Visible(1001*ms, 20), "the first grant still counts")
}

func TestAReturnEndsOnlyItsOwnGrants(t *testing.T) {
	g := grantor(t)
	lend(t, g, 1000*ms, Request{Process: 1, AskedAt: 20})
	g.Returned(1, Request{Process: 1, AskedAt: 19})
	g.Returned(1, Request{Process: 2, AskedAt: 20})
	ok, _ := g.Release()
	require.False(t, ok)
	require.NotZero(t, g.End())

	g.Returned(1, Request{Process: 1, AskedAt: 20})
	ok, news := g.Release()
	require.True(t, ok && news)
	require.Zero(t, g.End())
	g.Confirmed(1000 * ms)
	require.Zero(t, g.End(), "a late confirmation of a released round")
	require.True(t, g.BeginRound(1050*ms))
	g.Confirmed(1050 * ms)
	require.NotZero(t, g.End())
}

func TestALateHolderIsBannedForLongerEachTime(t *testing.T) {
	g, now := grantor(t), 1000*ms
	// beLate lets a slot wait for the holder, and returns the time until its next grant.
	beLate := func() time.Duration {
		g.Visible(now, 6)
		require.False(t, g.Recall(now+9*ms, 1, false))
		now += 10 * ms
		require.True(t, g.Recall(now, 1, false))
		g.Returned(1, Request{AskedAt: now})
		for since := now; ; now += 10 * ms {
			g.Ask(now, 1, Request{AskedAt: now + 1})
			g.BeginRound(now)
			g.Confirmed(g.Round())
			if _, ok := g.Grant(now, 1, 5); ok {
				return now - since
			}
		}
	}
	lend(t, g, now, Request{AskedAt: now})
	require.Equal(t, []time.Duration{100 * ms, 200 * ms, 400 * ms}, []time.Duration{beLate(), beLate(), beLate()})
	now += punctual
	require.Equal(t, 100*ms, beLate())
}

func TestHolderCountsFromItsRequest(t *testing.T) {
	var h Holder
	require.False(t, h.Ask(1000*ms, 0), "nobody reads")
	h.Want(1000 * ms)
	require.True(t, h.Ask(1000*ms, 0))
	h.Take(Grant{AskedAt: 1000 * ms, Length: 100 * ms, Slot: 5, Time: 7})
	require.Equal(t, 1090*ms, h.End(5))
	require.Zero(t, h.End(4), "slot 5 may be visible")
	require.EqualValues(t, 7+100*ms, h.LatestTime(1090*ms), "the leader's clock may be faster")
	h.Settle(3)
	require.EqualValues(t, 3, h.Certain(4), "no Accept has told whether clients were blocked")
	h.EnterTerm()
	require.Zero(t, h.End(5))
	require.False(t, h.Ask(1000*ms+interest, 0))
}

func TestAGrantAfterTheReturnDoesNotCount(t *testing.T) {
	var h Holder
	h.Want(1000 * ms)
	h.Ask(1000*ms, 0)
	h.Return(1000 * ms)
	h.Take(Grant{AskedAt: 1000 * ms, Length: 100 * ms})
	require.Zero(t, h.End(0))
	require.False(t, h.Awaited(1000*ms))
}
