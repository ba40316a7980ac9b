package paxos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// leasing returns a group led by member 0, in which every member has a lease.
func leasing(t *testing.T, size int) *cluster {
	t.Helper()
	c := newCluster(t, Config{Size: size, Leases: true}, 0)
	c.advance(400*time.Millisecond, c.settle)
	c.propose()
	c.read(100 * time.Millisecond)
	require.Equal(t, FirstMembers(size), c.leased())
	return c
}

func (c *cluster) core(id ReplicaID) *Core { return c.nodes[id].core }

// propose writes at member 0.
func (c *cluster) propose() Slot {
	s, ok := c.core(0).Propose(KindBatch, []byte("v"))
	require.True(c.t, ok)
	c.drain(c.nodes[0])
	c.settle()
	return s
}

// read lets time pass while all members have readers.
func (c *cluster) read(d time.Duration) {
	c.advance(d, func() {
		for _, n := range c.nodes {
			if n.core != nil {
				n.core.WantLease()
			}
		}
		c.settle()
	})
}

func (c *cluster) leased() Members {
	return FirstMembers(len(c.nodes)).Where(func(id ReplicaID) bool {
		if c.core(id) == nil {
			return false
		}
		_, ok := c.core(id).ReadLease()
		return ok
	})
}

func (c *cluster) isolate(id ReplicaID) {
	for _, n := range c.nodes {
		c.cuts[[2]ReplicaID{id, n.id}], c.cuts[[2]ReplicaID{n.id, id}] = true, true
	}
}

// promises reports whether a core promises a new ballot to member 2.
func promises(c *Core) bool {
	b := Ballot{Round: c.Promised().Round + 1, Replica: 2}
	stepAs(c, 2, Incarnation{Nonce: 3}, Vector{}, Prepare{Ballot: b, From: c.Commit() + 1})
	return c.Promised() == b
}

func TestNoElectionWhileALeaseLasts(t *testing.T) {
	c := leasing(t, 3)
	c.isolate(0)
	c.isolate(1)
	for c.leased() != 0 {
		for id := range ReplicaID(2) {
			require.False(t, promises(c.core(id)), "member %d", id)
		}
		c.core(1).campaign()
		require.Equal(t, Follower, c.core(1).Role())
		c.read(tickStep)
	}
	c.read(LongestLease / 10)
	require.True(t, promises(c.core(1)))
}

func TestLeasesDelayNoFailover(t *testing.T) {
	for _, timeout := range []time.Duration{150 * time.Millisecond, DefaultElectionTimeout} {
		failover := func(leases bool) time.Duration {
			c := newCluster(t, Config{Size: 3, Leases: true, ElectionTimeout: timeout}, 0)
			c.advance(time.Second, c.settle)
			c.core(0).campaign()
			if leases {
				c.read(time.Second)
			} else {
				c.advance(time.Second, c.settle)
			}
			c.propose()
			require.Equal(t, leases, c.leased() == FirstMembers(3))
			c.crash(c.nodes[0])
			began := c.now
			for c.core(1).Role() != Leader {
				c.read(tickStep)
			}
			return c.now - began
		}
		require.Equal(t, failover(false), failover(true))
	}
}

func TestANewProcessOrDiskWithholds(t *testing.T) {
	c := leasing(t, 3)
	c.crash(c.nodes[1])
	c.start(c.nodes[1])
	require.False(t, promises(c.core(1)), "its predecessor has confirmed a round")

	c.crash(c.nodes[1])
	c.lose(c.nodes[1], 99)
	c.start(c.nodes[1])
	c.isolate(1)
	c.advance(2*time.Second, c.settle) // the rounds end
	for clear(c.cuts); c.core(1).Recovering(); {
		c.advance(tickStep, c.settle)
	}
	require.False(t, promises(c.core(1)), "the machine with its old disk may have done so")
	c.advance(LongestLease, c.settle)
	require.True(t, promises(c.core(1)))

	single := newCluster(t, Config{Size: 1, Leases: true}, 0)
	single.settle()
	require.Equal(t, Leader, single.core(0).Role())
}

func TestOnlyAQuorumGivesALease(t *testing.T) {
	c := leasing(t, 5)
	c.isolate(2)
	c.isolate(3)
	c.read(LongestLease)
	require.Equal(t, Members(0b10011), c.leased())
	c.isolate(4)
	c.read(LongestLease)
	require.Equal(t, Leader, c.core(0).Role())
	require.Zero(t, c.leased())
}

func TestALostDiskConfirmsNoLease(t *testing.T) {
	c := leasing(t, 5)
	lead := c.core(0)
	c.isolate(0)
	c.read(LongestLease)
	confirm := Lease{Step: LeaseConfirm, Ballot: lead.Promised(), Round: lead.lead.grantor.Round()}
	stepAs(lead, 1, Incarnation{Nonce: 2}, Vector{}, confirm)
	stepAs(lead, 2, Incarnation{Nonce: 3}, Vector{1: {Epoch: 1, Nonce: 99}}, confirm)
	require.False(t, c.leased().Has(0), "member 2 knows the successor of member 1")
	stepAs(lead, 3, Incarnation{Nonce: 4}, Vector{}, confirm)
	require.True(t, c.leased().Has(0))
}

func TestNoLeaseBeforeAdoptedSlotsAreApplied(t *testing.T) {
	c := leasing(t, 3)
	c.advance(2*time.Second, c.settle)
	c.propose() // the others do not learn that it is chosen
	c.crash(c.nodes[0])
	for c.core(1).Role() != Leader {
		c.advance(tickStep, func() {
			for c.settleOnce() {
				c.nodes[1].slow = c.core(1).Role() >= Candidate && !c.core(1).awaitsOwnPromise()
			}
		})
	}
	c.read(100 * time.Millisecond)
	require.Zero(t, c.leased())
	c.nodes[1].slow = false
	c.read(100 * time.Millisecond)
	require.Equal(t, Members(0b110), c.leased())
}

func TestNoLeaseBelowABarrier(t *testing.T) {
	c := leasing(t, 3)
	c.nodes[1].slow, c.nodes[2].slow = true, true
	require.True(t, handOvers["change"](c.core(0)))
	c.read(100 * time.Millisecond)
	require.Zero(t, c.leased())
}

func TestASurvivorWaitsForTheLeaseOfItsPartner(t *testing.T) {
	c := leasing(t, 2)
	c.isolate(0)
	survivor := c.core(1)
	next := survivor.Members().Next()
	next.Free(0)
	require.ErrorIs(t, survivor.Survive(next), ErrPending)
	c.read(LongestLease)
	require.NoError(t, survivor.Survive(next))
}

func TestWritesGoOnWhileANewSuccessorWithholds(t *testing.T) {
	c := leasing(t, 3)
	c.core(1).RetireLease()
	c.read(tickStep)
	c.crash(c.nodes[1])
	c.start(c.nodes[1])
	c.core(0).Restarted(1)
	require.True(t, c.core(0).TransferLeadershipTo(1))
	for c.core(1).Role() != Leader {
		require.Equal(t, c.propose(), c.core(0).Commit())
		c.read(tickStep)
		for c.core(0).transfers() { // the leases return
			c.core(0).Tick(c.now)
			c.drain(c.nodes[0])
			require.True(t, c.settleOnce())
		}
		c.settle()
	}
}

func TestNoWriteWaitsForAReplacedHolder(t *testing.T) {
	c := leasing(t, 3)
	next := c.core(0).Members().Next()
	next.Places[2] = Place{Address: "new", Since: next.Number}
	require.NoError(t, c.core(0).ProposeChange(next))
	c.drain(c.nodes[0])
	c.settle()
	c.isolate(2)
	require.Equal(t, c.propose(), c.core(0).Commit())
}

func TestAWriteWaitsForTheMemoryOfAHolder(t *testing.T) {
	c := leasing(t, 3)
	c.nodes[2].slow = true
	require.Equal(t, c.propose(), c.core(0).Commit(), "it needs no sync there")
	l, _ := c.core(2).ReadLease()
	require.Equal(t, c.core(0).Commit(), l.Last)
	require.Less(t, l.Certain, l.Last)
}

func TestAWriteWaitsOnceForASilentHolder(t *testing.T) {
	c := leasing(t, 3)
	c.isolate(2)
	slot, began := c.propose(), c.now
	c.isolate(1) // no message is needed
	for c.core(0).Commit() < slot && c.now < began+LongestLease {
		c.read(tickStep)
	}
	clear(c.cuts)
	c.isolate(2)
	require.False(t, c.leased().Has(2))
	require.Less(t, c.now-began, LongestLease)
	require.Equal(t, c.propose(), c.core(0).Commit())
}

func TestNoWriteWaitsForARetiredHolder(t *testing.T) {
	c := leasing(t, 3)
	c.core(2).RetireLease()
	c.read(100 * time.Millisecond)
	require.Equal(t, Members(0b011), c.leased())
	c.crash(c.nodes[2])
	require.Equal(t, c.propose(), c.core(0).Commit())
}

func TestAGrantIsForOneProcessAndBallot(t *testing.T) {
	c := leasing(t, 3)
	c.crash(c.nodes[1])
	c.start(c.nodes[1])
	c.advance(c.core(0).cfg.Heartbeat, c.settle)
	f, term := c.core(1), c.core(0).Promised()
	grant := Lease{Step: LeaseGrant, Ballot: term, Process: f.cfg.Process - 1, AskedAt: c.now, Length: LongestLease}
	stepAs(f, 0, Incarnation{Nonce: 1}, Vector{}, grant)
	require.False(t, c.leased().Has(1))
	grant.Process++
	stepAs(f, 0, Incarnation{Nonce: 1}, Vector{}, grant)
	require.True(t, c.leased().Has(1))
	stepAs(f, 0, Incarnation{Nonce: 1}, Vector{}, Heartbeat{Ballot: Ballot{Round: term.Round + 1}})
	require.False(t, c.leased().Has(1))
	stepAs(f, 0, Incarnation{Nonce: 1}, Vector{}, grant)
	require.False(t, c.leased().Has(1))
}

func TestASuspendEndsTheOwnLease(t *testing.T) {
	c := leasing(t, 3)
	c.core(1).Suspended()
	require.Equal(t, Members(0b101), c.leased())
	c.core(0).Suspended()
	require.Equal(t, Members(0b100), c.leased())
	c.read(100 * time.Millisecond)
	require.Equal(t, FirstMembers(3), c.leased())
}

// handOvers end the term of member 0 in a group of three.
var handOvers = map[string]func(c *Core) bool{
	"transfer": func(c *Core) bool { return c.TransferLeadershipTo(1) },
	"change": func(c *Core) bool {
		next := c.Members().Next()
		next.Voters = 0b011
		return c.ProposeChange(next) == nil
	},
}

func TestAHandOverTakesNoTime(t *testing.T) {
	for name, begin := range handOvers {
		c := leasing(t, 3)
		term := c.core(0).Promised()
		require.True(t, begin(c.core(0)), name)
		c.drain(c.nodes[0])
		c.settle()
		require.True(t, term.Less(c.core(1).term), name)
	}
}

func TestAHandOverWaitsForASilentHolder(t *testing.T) {
	for name, begin := range handOvers {
		c := leasing(t, 3)
		term := c.core(0).Promised()
		c.cuts[[2]ReplicaID{2, 0}] = true
		require.True(t, begin(c.core(0)), name)
		c.drain(c.nodes[0])
		for _, e := range c.network { // it gets the entries, and says so
			if _, ok := e.Message.(Accept); ok && e.To == 2 {
				c.deliver(e)
				stepAs(c.core(0), 2, Incarnation{Nonce: 3}, Vector{}, Lease{Step: LeaseHeld, Ballot: term, Process: c.core(2).cfg.Process, Slot: c.core(2).held})
			}
		}
		c.isolate(2)
		for c.settle(); c.leased().Has(2); c.read(tickStep) {
			require.Equal(t, term, c.core(0).Promised(), name)
			require.Equal(t, term, c.core(1).Promised(), name)
			require.Equal(t, FirstMembers(3), c.core(0).Members().Voters, name)
		}
		c.read(LongestLease / 4)
		require.True(t, term.Less(c.core(1).term), name)
	}
}

func TestAnIdleGroupSendsNothingForLeases(t *testing.T) {
	c := leasing(t, 3)
	c.advance(3*time.Second, c.settle)
	c.advance(time.Second, func() {
		for _, e := range c.network {
			require.NotEqual(t, kindLease, e.Message.kind())
		}
		c.settle()
	})
	require.Zero(t, c.leased())
}
