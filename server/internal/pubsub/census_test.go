package pubsub

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/redis/push"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/internal/mempool"
)

// member is a broker with its census. Its notes stay in its outbox until deliver.
type member struct {
	*Census
	broker *Broker
	index  uint8
	start  time.Time

	sending sync.Mutex
	outbox  [][]byte
}

// newMember starts a member of a group of two.
func newMember(index uint8) *member {
	m := &member{broker: NewBroker(1<<30, mempool.New(1<<30, 1<<30)), index: index, start: time.Now()}
	m.Census = NewCensus(m.broker, m, paxos.FirstMembers(2).Without(paxos.ReplicaID(index)))
	return m
}

func (m *member) Uptime() time.Duration { return time.Since(m.start) }

func (m *member) SendNote(_ uint8, note []byte) {
	m.sending.Lock()
	defer m.sending.Unlock()
	m.outbox = append(m.outbox, note)
}

// deliver passes on the waiting notes, and reports whether there were any.
func (m *member) deliver(to *member) bool {
	m.sending.Lock()
	notes := m.outbox
	m.outbox = nil
	m.sending.Unlock()
	for _, note := range notes {
		if to.broker.directory != nil {
			to.broker.directory.Receive(m.index, note)
		}
		to.Receive(m.index, note)
	}
	return len(notes) > 0
}

func exchange(a, b *member) {
	for busy := true; busy; {
		busy = a.deliver(b)
		busy = b.deliver(a) || busy
	}
}

// acquainted returns two members that hold each other's leases.
func acquainted() (a, b *member) {
	a, b = newMember(0), newMember(1)
	a.Renew()
	exchange(a, b)
	return a, b
}

// subscribe starts a subscription. The channel closes when Subscribe has returned.
func (m *member) subscribe(s *Subscriber, kind Kind) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		m.broker.Subscribe(s, kind, [][]byte{[]byte("a")}, func(*push.Message) {})
		close(done)
	}()
	synctest.Wait()
	return done
}

func isDone(done <-chan struct{}) bool {
	synctest.Wait()
	select {
	case <-done:
		return true
	default:
		return false
	}
}

func TestTheFirstSubscriberWaitsForTheEcho(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := acquainted()
		var s Subscriber
		for kind, want := range []kv.Audience{Channels: kv.ChannelAudience, Patterns: kv.ChannelAudience, ShardChannels: kv.ShardAudience} {
			require.Zero(t, a.Audience()|b.Audience())
			done := b.subscribe(&s, Kind(kind))
			second := b.subscribe(new(Subscriber), Kind(kind))
			require.False(t, isDone(done) || isDone(second))
			exchange(a, b)
			require.True(t, isDone(done) && isDone(second))
			require.Equal(t, want, a.Audience())
			require.Equal(t, want, b.Audience())
			for other := range b.broker.topics[kind]["a"].subscribers {
				b.broker.UnsubscribeAll(other)
			}
			exchange(a, b)
		}
	})
}

func TestACutOffMemberLosesItsLeaseBeforeTheSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := acquainted()
		a.Renew()
		a.deliver(b)
		late := b.outbox[0]
		<-b.subscribe(new(Subscriber), Channels)
		require.Equal(t, kv.FullAudience, a.Audience())
		a.Receive(b.index, late)
		require.Equal(t, kv.FullAudience, a.Audience(), "a late note grants no new lease")
		require.True(t, isDone(b.subscribe(new(Subscriber), ShardChannels)), "a silent member delays subscribers once")
	})
}

func TestARestartedMemberKeepsItsPromises(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := acquainted()
		<-newMember(1).subscribe(new(Subscriber), Channels)
		require.NotZero(t, a.Audience())
	})
}

func TestARestartedMemberInheritsNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, b := acquainted()
		a := newMember(0)
		b.Renew()
		b.deliver(a)
		require.Equal(t, kv.FullAudience, a.Audience())
		exchange(a, b)
		require.Zero(t, a.Audience())
	})
}

// Release 0.1 cannot read notes.
func TestACensusIsSilentUntilItsFirstRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMember(0)
		<-m.subscribe(new(Subscriber), Channels)
		require.Empty(t, m.outbox)
	})
}

const goldenNote = "01 02 01 0807060504030201 0900000000000000"

func TestNotesHaveGoldenBytes(t *testing.T) {
	n := note{audience: kv.ShardAudience, question: true, stamp: 0x0102030405060708, echo: 9}
	require.Equal(t, golden.Hex(goldenNote), n.encode())
	back, err := decodeNote(n.encode())
	require.NoError(t, err)
	require.Equal(t, n, back)
}

func FuzzDecodeNote(f *testing.F) {
	f.Add(golden.Hex(goldenNote))
	f.Fuzz(func(t *testing.T, in []byte) {
		if n, err := decodeNote(in); err == nil {
			require.Equal(t, in, n.encode())
			require.LessOrEqual(t, n.audience, kv.FullAudience)
		}
	})
}

func TestCensusFollowsTheMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := acquainted()
		require.Zero(t, a.Audience())
		a.SetOthers(paxos.Only(1).With(4))
		require.Equal(t, kv.FullAudience, a.Audience(), "the new member has granted no lease")
		a.SetOthers(paxos.Only(1))
		require.Zero(t, a.Audience(), "the lease of member 1 still holds")
		a.SetOthers(0)
		time.Sleep(2 * leaseTime)
		require.Zero(t, a.Audience(), "a single member needs none")
	})
}
