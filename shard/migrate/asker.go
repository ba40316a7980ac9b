package migrate

import (
	"time"

	"diskv/internal/redis/resp"
)

// asker sends questions to other groups and to the shardmasters.
type asker struct {
	now    time.Duration
	lastID uint64
	asked  map[uint64]*ask
	out    Output
}

func newAsker() asker { return asker{asked: make(map[uint64]*ask)} }

// reset drops all questions. Late answers to them are ignored.
func (m *asker) reset() { *m = asker{lastID: m.lastID, asked: make(map[uint64]*ask)} }

// take returns the new work since the last call.
func (m *asker) take() Output {
	out := m.out
	m.out = Output{}
	return out
}

// Answered handles the reply to a request, or its error. It ignores late
// replies, and replies to requests of an earlier leadership.
func (m *asker) Answered(id uint64, reply resp.Value, err error) {
	a := m.asked[id]
	if a == nil || a.id != id {
		return
	}
	delete(m.asked, id)
	a.id = 0
	if err == nil {
		err = reply.Err()
	}
	a.answer(reply, err)
}

// ask is a question that is repeated until it has a useful answer. Only one
// request is under way at a time.
type ask struct {
	id     uint64        // the pending request, or zero
	at     time.Duration // earliest time of the next request
	delay  time.Duration // pause after the next useless answer
	answer func(resp.Value, error)
}

// due reports whether the question may be sent now.
func (m *asker) due(a *ask) bool { return a.id == 0 && m.now >= a.at }

// send issues the question. The asker calls answer when the reply arrives.
func (m *asker) send(a *ask, servers []string, answer func(resp.Value, error), args ...[]byte) {
	m.lastID++
	a.id, a.answer = m.lastID, answer
	m.asked[a.id] = a
	m.out.Requests = append(m.out.Requests, Request{ID: a.id, Servers: servers, Args: args})
}

// forget stops waiting for an answer.
func (m *asker) forget(a *ask) {
	if a.id != 0 {
		delete(m.asked, a.id)
		a.id = 0
	}
}

// repeatAfter schedules the question for a repetition after a fixed time.
func (m *asker) repeatAfter(a *ask, after time.Duration) { a.at, a.delay = m.now+after, 0 }

// backOff schedules the question for a repetition. The pause doubles each time.
func (m *asker) backOff(a *ask, least, most time.Duration) {
	a.delay = min(max(2*a.delay, least), most)
	a.at = m.now + a.delay
}

// propose passes a command to the group's log.
func (m *asker) propose(command []byte) { m.out.Propose = append(m.out.Propose, command) }
