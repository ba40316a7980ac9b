package sim

import (
	"strconv"

	"diskv/internal/redis/resp"
)

// These applications use the proxy in ways that a standalone Redis allows. They check these rules:
//
//   - A write runs in the database of the last SELECT that got OK, although members refuse SELECT at random.
//   - A worker that has closed its sending side gets its job, or the job returns. That also holds if the worker is dead by then.

// runSwitcher shares one connection among two databases, with a counter in each.
func (s *sidecar) runSwitcher() {
	a, key := s.connect(), "p"+strconv.Itoa(len(s.counters))
	a.successor = s.runSwitcher
	counters := [2]*counter{{key: key}, {key: key}}
	s.counters = append(s.counters, counters[0]) // the end of the run reads only that database
	selected := 0
	var next func()
	next = func() {
		var pipeline []byte
		for range 1 + s.dice.IntN(4) {
			db := s.dice.IntN(len(counters))
			pipeline = a.add(pipeline, "SELECT "+strconv.Itoa(db), func(reply resp.Value) {
				if reply.Err() == nil {
					selected = db
				}
			})
			pipeline = a.add(pipeline, "INCR "+key, func(reply resp.Value) {
				s.checkCounter(counters[selected], 1, reply)
				if a.failed && mayHaveRun(reply) { // so may its SELECT
					counters[1-selected].unknown++
				}
			})
		}
		a.send(pipeline, next)
	}
	a.send(a.add(nil, "HELLO 3", ignore), next)
}

// selectDB answers a SELECT at the member, or refuses it. The member executes nothing behind the refusal of a vital one.
func (l *link) selectDB(c *relayed, db []byte) {
	if !l.s.dice.chance(0.05) {
		l.db = uint8(must(strconv.Atoi(string(db))))
		c.own = []byte("+OK\r\n")
		return
	}
	c.own = []byte("-NOPERM this user may not select\r\n")
	l.app.refused = true
	if c.prefix.Vital {
		l.s.w.mark("proxy: SELECT refused between two writes")
		l.quitting = true
	}
}

// runHalfClosed asks for one job, and closes its sending side at once. Sometimes it has died.
func (s *sidecar) runHalfClosed() {
	a := s.connect()
	a.successor = s.runHalfClosed
	a.send(a.add(nil, "HELLO 3", ignore), func() {
		a.left = true
		a.dead = s.dice.chance(0.5)
		a.send(a.add(nil, "BLPOP "+proxiedQueue+" 0", func(reply resp.Value) {
			if reply.Err() == nil {
				s.w.mark("proxy: half-closed worker gets its job")
				s.deliver(reply.Elems[1])
			}
		}), nil)
		s.do(a.conn.InputEnded)
	})
}

// reset answers the output for a dead application, as its socket does.
func (a *application) reset() {
	if a.conn.Offers() {
		a.s.w.mark("proxy: job offered to a dead worker")
	}
	a.conn.Gone()
}
