package pubsub

import (
	"sync"
	"testing/synctest"
	"time"

	"diskv/server/internal/mempool"
)

// member is a broker with its directory. Its notes stay in its outbox until deliver.
type member struct {
	broker *Broker
	index  uint8
	start  time.Time

	sending sync.Mutex
	outbox  [][]byte
}

// newMember starts a member of a group of two.
func newMember(index uint8) *member {
	return &member{broker: NewBroker(1<<30, mempool.New(1<<30, 1<<30)), index: index, start: time.Now()}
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
		to.broker.directory.Receive(m.index, note)
	}
	return len(notes) > 0
}

func exchange(a, b *member) {
	for busy := true; busy; {
		busy = a.deliver(b)
		busy = b.deliver(a) || busy
	}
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
