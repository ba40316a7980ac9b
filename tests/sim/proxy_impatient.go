package sim

import (
	"slices"
	"strconv"
	"time"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// An impatient application appends rising numbers to a list. After a timeout it closes its connection, and goes on at once with a new
// one. It checks these rules:
//
//   - A write that it has given up never follows a later one, unless it had no number, as below level 0.6, or the proxy has
//     counted it as overtaken.
//   - A write that it has given up in a failure before the proxy has sent it never runs.
//
// A hasty one closes too soon to count as having given up. A write that it has left in a failure never follows a later, acknowledged one.

const impatientList = "p-order"

// impatience is the knowledge of that application.
type impatience struct {
	timeout   time.Duration
	next      int
	sent      map[int]bool // the numbers that the proxy has passed to a link
	answered  map[int]bool // those that the application has got a reply to, and whether that is a success
	unordered []int        // those without a session, and those of a hasty client that has left before the proxy knew of a failure
	dropped   []int        // those that must never run

	left      map[int]*proxy.Conn // the connection of each number that it has given up
	overtaken int64               // the proxy's last count
}

func (m *impatience) isHasty() bool { return m.timeout < relay.GivesUpAfter }

// runImpatient writes until its first timeout.
func (s *sidecar) runImpatient() {
	a, m := s.connect(), s.impatience
	var next func()
	next = func() {
		m.next++
		number := m.next
		a.send(a.add(nil, "RPUSH "+impatientList+" "+strconv.Itoa(number), func(reply resp.Value) { m.answered[number] = reply.Err() == nil }), next)
		s.w.after(m.timeout, func() {
			if _, answered := m.answered[number]; !answered && !a.left {
				a.giveUp(number)
			} else if a.failed && !s.w.calm && number == m.next {
				s.runImpatient()
			}
		})
	}
	next()
}

// giveUp closes the connection during a write, and begins the next one.
func (a *application) giveUp(number int) {
	s, m := a.s, a.s.impatience
	s.w.mark("proxy: client gives up")
	m.left[number] = a.conn
	a.leave()
	switch failing := !s.core.Members().Ready(); {
	case m.isHasty() && failing:
		s.w.mark("proxy: hasty client leaves in a failure")
	case m.isHasty():
		m.unordered = append(m.unordered, number)
	case failing && !m.sent[number]:
		s.w.mark("proxy: client gives up an unsent write")
		m.dropped = append(m.dropped, number)
	}
	if !s.w.calm {
		s.runImpatient()
	}
}

func newImpatience(d dice) *impatience {
	return &impatience{
		timeout: d.between(relay.GivesUpAfter, 2*relay.GivesUpAfter),
		sent:    map[int]bool{}, answered: map[int]bool{}, left: map[int]*proxy.Conn{},
	}
}

// noteOvertaken takes the writes without an outcome out of the order, if the proxy has stopped waiting for some.
func (s *sidecar) noteOvertaken() {
	m, count := s.impatience, s.core.Status().Overtaken
	if count == m.overtaken {
		return
	}
	s.w.mark("proxy: ended connection overtaken")
	m.overtaken = count
	for number, conn := range m.left {
		if !conn.Finished() {
			m.unordered = append(m.unordered, number)
		}
	}
}

// noteSent notes a command that the proxy has passed to a link.
func (m *impatience) noteSent(prefix relay.Prefix, args [][]byte) {
	if len(args) != 3 || string(args[1]) != impatientList {
		return
	}
	number := must(strconv.Atoi(string(args[2])))
	m.sent[number] = true
	if prefix.Seq == 0 {
		m.unordered = append(m.unordered, number)
	}
}

// checkOrder checks the list at the end. A session that the group has forgotten cannot be revoked.
func (s *sidecar) checkOrder(list resp.Value) {
	last, seen := 0, map[int]bool{}
	for _, element := range list.Elems {
		number := must(strconv.Atoi(string(element.Str)))
		if slices.Contains(s.impatience.dropped, number) {
			s.w.fail("write %d has run, although its client had given it up", number)
		}
		if seen[number] {
			s.w.fail("write %d of the impatient client has run twice", number)
		}
		seen[number] = true
		if slices.Contains(s.impatience.unordered, number) {
			continue
		}
		if number <= last && s.excuses == 0 {
			s.w.fail("write %d of the impatient client follows write %d", number, last)
		}
		if !s.impatience.isHasty() || s.impatience.answered[number] {
			last = number
		}
	}
}
