package replica

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// The peers send standings only in a group of two, so the larger groups are below level 0.5.
func TestOnlyASoundPartnerOrAPermitSparesAnUnreadableDisk(t *testing.T) {
	const always, once = time.Hour, time.Nanosecond
	type peer struct {
		from, until time.Duration // it answers
		standing    *paxos.Standing
	}
	sound := peer{until: always}
	for name, tt := range map[string]struct {
		peers  []peer
		spared bool
	}{
		"partner":    {[]peer{sound}, true},
		"no_partner": {[]peer{{}}, false},
		"sound":      {[]peer{{until: always, standing: &paxos.Standing{Sound: true}}}, true},
		"damaged":    {[]peer{{until: always, standing: &paxos.Standing{}}}, false},
		"copies":     {[]peer{{until: always, standing: &paxos.Standing{Sound: true, Copies: paxos.Copies{Receiving: paxos.SnapshotID{Slot: 9}}}}}, false},
		"backlog":    {[]peer{{until: always, standing: &paxos.Standing{Sound: true, Kept: 9}}}, false},
		"no_permit":  {[]peer{sound, {until: always, standing: &paxos.Standing{Sound: true}}}, false},
		"gone":       {[]peer{{until: 2 * time.Second}}, false},
		"late":       {[]peer{{from: sparedAfter, until: sparedAfter + once}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			id := Identity{Cluster: 7, Size: len(tt.peers) + 1, Phase: PhaseMember, LogID: 1, Incarnation: paxos.Incarnation{Nonce: 1}}
			r, err := New(Config{Identity: id, Machine: newTestMachine(), Rand: rand.New(rand.NewPCG(1, 2)), Unreadable: errors.New("input/output error")})
			require.NoError(t, err)
			r.Start(Time{})
			var out Output
			for now := time.Duration(0); out.Outdated == nil; now += helloInterval {
				r.Tick(Time{Mono: now})
				for i, p := range tt.peers {
					e := paxos.Envelope{Cluster: 7, From: paxos.ReplicaID(i + 1)}
					if now < p.from || now >= p.until {
						continue
					}
					messages := []paxos.Message{paxos.FormGenesis{Size: uint8(id.Size)}, paxos.Prepare{}}
					if p.standing != nil {
						messages = append(messages, *p.standing)
					}
					for _, e.Message = range messages {
						r.Receive(e)
					}
				}
				out = r.Output()
				require.Nil(t, out.Identity)
				for _, e := range out.Messages {
					if _, asks := e.Message.(paxos.Standing); !asks {
						require.True(t, isUnreadable(&e, e.Message.(paxos.FormHello)))
					}
				}
			}
			ended, _ := errors.AsType[*UnreadableError](out.Outdated)
			require.Equal(t, tt.spared, ended.Spared)
		})
	}
}

// startUnreadable restarts a member with a disk that it cannot read.
func (m *member) startUnreadable() {
	m.crash()
	m.unreadable = true
	m.start()
	m.unreadable = false
}

// awaitSpared runs until such a member has its answer, and ends its process.
func (m *member) awaitSpared() bool {
	for i := 0; m.unread == nil; i++ {
		require.Less(m.rig.t, i, 2000)
		m.rig.run(10 * time.Millisecond)
	}
	m.crash()
	return m.unread.Spared
}

func TestAnUnreadableDiskGoesOnlyIfTheOthersHoldItsData(t *testing.T) {
	// Each obstacle drops some messages to the other follower.
	for name, drops := range map[string]func(m paxos.Message) bool{
		"copies": func(m paxos.Message) bool { c, ok := m.(paxos.SnapshotChunk); return ok && len(c.Data) > 0 },
		"lags": func(m paxos.Message) bool {
			_, chunk := m.(paxos.SnapshotChunk)
			_, accept := m.(paxos.Accept)
			return chunk || accept
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := smallLogs(t, 3)
			m, other := g.followers()[0], g.followers()[1]
			g.filter = func(e paxos.Envelope) bool { return e.To != other.index || !drops(e.Message) }
			g.leaveBehind(other)
			other.shortage = nil
			g.run(time.Second)
			m.startUnreadable()
			require.False(t, m.awaitSpared())

			g.filter = nil
			g.run(5 * time.Second)
			m.startUnreadable()
			require.True(t, m.awaitSpared())
			require.NotZero(t, g.leader().r.core.Permit().Slot)

			m.loseDisk()
			m.start()
			g.run(5 * time.Second)
			g.requireConverged()
			require.Zero(t, g.leader().r.core.Permit())
		})
	}
}

// The member has voted after its permit, but the leader has not heard that.
func TestAnUnreadableDiskNeedsAPermitAfterItsLastVote(t *testing.T) {
	g := smallLogs(t, 3)
	m := g.followers()[0]
	m.startUnreadable()
	require.True(t, m.awaitSpared())
	old := g.leader().r.core.Permit()

	g.filter = func(e paxos.Envelope) bool {
		_, vote := e.Message.(paxos.Accepted)
		return !vote || e.From != m.index
	}
	m.start()
	g.set("set a b")
	g.run(time.Second)
	voted := m.r.core.Last()
	require.Greater(t, voted, old.Slot)
	require.Equal(t, old, g.leader().r.core.Permit())

	m.startUnreadable()
	g.network = nil
	g.filter = nil
	require.True(t, m.awaitSpared())
	require.Greater(t, g.leader().r.core.Permit().Slot, voted)
}

func TestAnUnreadableDiskWaitsForThePermitOfAnother(t *testing.T) {
	g := smallLogs(t, 5)
	holder, m := g.followers()[0], g.followers()[1]
	g.leaveBehind(holder)
	g.awaitLoss(holder).crash()
	m.startUnreadable()
	require.False(t, m.awaitSpared())
	st := g.leader().r.Status()
	require.Equal(t, holder.index, st.Permit.Member)
	require.True(t, st.Members[m.index].AsksForPermit)

	holder.quarantine()
	g.run(10 * time.Second)
	m.startUnreadable()
	require.True(t, m.awaitSpared())
}

func TestAnUnreadableIdentityIsNoLostDisk(t *testing.T) {
	for _, size := range []int{2, 3} {
		g := smallLogs(t, size)
		leader, m := g.leader(), g.followers()[0]
		id := m.identity
		m.identity = Identity{Group: id.Group, Index: id.Index, Size: size}
		m.startUnreadable()
		g.run(2 * time.Second)
		require.False(t, leader.r.Status().Disks[m.index].Lost)
		require.True(t, m.awaitSpared())

		m.identity = id // the outage has passed
		m.identity.Boot++
		m.start()
		g.run(3 * time.Second)
		g.requireConverged()
		require.Zero(t, leader.r.Members().Number)
		require.Zero(t, g.leader().r.core.Permit())
	}
}

func TestMemberWithoutAStateStartsAgainFromItsFiles(t *testing.T) {
	g := coldGroup(t, 3)
	m := g.followers()[0]
	g.outrun(m)
	m.r.FilesDamaged()
	out := m.r.Output()
	require.Empty(t, out.Lost)
	require.Equal(t, &UnreadableError{Cause: errNothingToHealFrom}, out.Outdated)
}

func TestAPartnerThatLagsVouchesForNoDisk(t *testing.T) {
	g := formed(t, 2, Options{})
	core, asking := g.followers()[0].r.core, g.leader().index
	own := paxos.Standing{Sound: true, Verified: paxos.Only(asking)}
	require.True(t, vouches(own, asking, core, core.Commit()))
	require.False(t, vouches(own, asking, core, core.Commit()+1))
}
