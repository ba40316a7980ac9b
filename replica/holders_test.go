package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

func TestWhoCountsAsAHolder(t *testing.T) {
	whole := paxos.Standing{Sound: true, Verified: 7}
	ofLog := paxos.Standing{Ask: 1, WithVotes: true, VerifiedLog: 7}
	copying := func(m paxos.Standing) paxos.Standing {
		m.Copies.Receiving.Slot = 9
		return m
	}
	for name, tt := range map[string]struct {
		leader, other paxos.Standing
		lags, spared  bool
	}{
		"whole":          {leader: whole, other: whole, spared: true},
		"unverified":     {leader: whole, other: paxos.Standing{Sound: true}},
		"copies":         {leader: whole, other: copying(whole)},
		"log":            {leader: whole, other: ofLog, spared: true},
		"log_unverified": {leader: whole, other: paxos.Standing{Ask: 1, WithVotes: true}},
		"log_may_fit":    {leader: whole, other: paxos.Standing{VerifiedLog: 7}},
		"log_copies":     {leader: whole, other: copying(ofLog)},
		"log_lags":       {leader: whole, other: ofLog, lags: true},
	} {
		t.Run(name, func(t *testing.T) {
			g := smallLogs(t, 3)
			r, asking, other := g.leader().r, g.followers()[0], g.followers()[1]
			if tt.lags {
				g.filter = dropsDataFor(other)
			}
			g.set("set a b")
			g.run(time.Second)
			r.diskReports.hear(r.now.Mono, r.id.Index, tt.leader)
			r.diskReports.hear(r.now.Mono, other.index, tt.other)
			require.Equal(t, tt.spared, holders{r.now.Mono, r.core, &r.diskReports}.spare(asking.index, 0))
		})
	}
}

func dropsDataFor(m *member) func(paxos.Envelope) bool {
	return func(e paxos.Envelope) bool {
		_, accept := e.Message.(paxos.Accept)
		_, chunk := e.Message.(paxos.SnapshotChunk)
		return !accept && !chunk || e.To != m.index
	}
}

func TestLogHoldersNeedOneWholeHolder(t *testing.T) {
	g := smallLogs(t, 3)
	g.run(time.Second)
	r := g.leader().r
	for _, m := range g.followers() {
		r.diskReports.hear(r.now.Mono, m.index, paxos.Standing{Ask: 1, WithVotes: true, VerifiedLog: 7})
	}
	h := holders{r.now.Mono, r.core, &r.diskReports}
	require.Equal(t, 2, h.ofLog(r.id.Index).Size())
	require.False(t, h.spare(r.id.Index, 0))
}

func TestDataGoesOnlyAfterTheHoldersHaveVerifiedTheirFiles(t *testing.T) {
	for _, quarantine := range []bool{false, true} {
		t.Run(fmt.Sprint(quarantine), func(t *testing.T) {
			g := smallLogs(t, 3)
			asking, holder := g.followers()[0], g.followers()[1]
			gaveUp := func() bool {
				g.run(10 * time.Second)
				return asking.lost != "" || asking.discards > 0
			}
			holder.slowScrub = true
			g.leaveBehind(asking)
			if quarantine {
				asking.shortage.Quarantined = 100
			}
			require.False(t, gaveUp())
			holder.slowScrub = false
			holder.rotten = true
			require.False(t, gaveUp())
			holder.rotten = false
			require.True(t, gaveUp())
			require.Equal(t, 1, holder.scrubs)
		})
	}
}

func TestEachNeedToGiveUpDataHasItsOwnScrub(t *testing.T) {
	g := smallLogs(t, 3)
	m, leader := g.followers()[0], g.leader()
	for need := range 2 {
		g.leaveBehind(m)
		g.awaitLoss(m).quarantine()
		g.run(10 * time.Second)
		g.requireConverged()
		require.Equal(t, need+1, leader.scrubs)
	}
}

func TestAnUnreadableDiskWaitsForAScrubThatOutlastsItsStarts(t *testing.T) {
	for _, size := range []int{2, 3} {
		g := smallLogs(t, size)
		m, holder := g.followers()[0], g.leader()
		holder.slowScrub = true
		for range 2 {
			m.startUnreadable()
			require.False(t, m.awaitSpared())
		}
		holder.slowScrub = false
		m.startUnreadable()
		require.True(t, m.awaitSpared())
		require.Equal(t, 1, holder.scrubs)
	}
}
