package proxy

import (
	"bytes"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// One link can lose its bytes while its member is well, as behind a stuck load balancer. A timeout cannot find that, because a
// command may take any time and a subscriber may hear nothing for days. So the proxy asks the member about each quiet link, on another
// connection. It replaces a link that has bytes on the way, and moves none of them. Behind a load balancer the question may reach
// another member, which passes it on.

const (
	// checkInterval is the silence after which the proxy asks about a link, and the time between two such questions.
	checkInterval = time.Second
	// stuckChecks is the number of answers in a row that end a link. It counts answers and not time, so a pause of the proxy ends none.
	stuckChecks = 3
)

// silence is the knowledge about the traffic of one link.
type silence struct {
	member         string // its index, from the greeting
	sent, received int64
	checkAt        time.Duration
	paused         bool  // the proxy itself reads nothing
	read           int64 // by the member, at the last check
	stuck          int   // checks in a row that have found bytes on the way, and no progress
}

// noteReceived counts bytes from the member.
func (s *silence) noteReceived(n int, now time.Duration) {
	s.received += int64(n)
	s.checkAt = now + checkInterval
	s.stuck = 0
}

// judge takes the member's view, and returns whether the link is broken.
func (s *silence) judge(t relay.Traffic) (broken bool) {
	underWay := !t.Open || t.Writing || t.Written > s.received || t.Reading && t.Read < s.sent
	if !underWay || s.paused || t.Read != s.read {
		s.stuck = 0
	}
	s.read = t.Read
	if underWay && !s.paused {
		s.stuck++
	}
	return s.stuck >= stuckChecks
}

// listens reports whether the connection expects bytes from a member that can answer a check.
func (c *Conn) listens() bool {
	return c.link.works() && (c.link.phase != serving || c.sent > 0 || c.pinned || c.state.tracking || c.state.subscriptions() > 0)
}

// watchSilence puts a quiet connection into the line for a check.
func (c *Conn) watchSilence() {
	if !c.quiet && c.now >= c.link.silence.checkAt && c.listens() {
		c.quiet = true
		c.unchecked = append(c.unchecked, c)
	}
}

// Check asks a member about some links.
type Check struct {
	Address string
	Args    [][]byte // the command
	conns   []*Conn
	numbers []uint64 // of their links
}

// TakeCheck returns a check if one is due. Its links have the same member.
func (p *Proxy) TakeCheck() (k Check, due bool) {
	var member string
	var tokens [][]byte
	var later []*Conn
	for _, c := range p.unchecked {
		other := len(tokens) > 0 && c.link.silence.member != member
		if other || len(tokens) == relay.MaxChecked {
			later = append(later, c)
			continue
		}
		c.quiet = false
		c.link.silence.checkAt = p.now + checkInterval
		if c.listens() {
			member = c.link.silence.member
			tokens = append(tokens, []byte(c.token))
			k.conns = append(k.conns, c)
			k.numbers = append(k.numbers, c.link.number)
		}
	}
	p.unchecked = later
	k.Address = p.members.Accepting()
	k.Args = [][]byte{[]byte(relay.Begin), []byte(relay.Check), bytes.Join(tokens, []byte(" ")), []byte(member)}
	return k, len(tokens) > 0
}

// Checked takes the reply to a check, and returns the number of links that it has ended.
func (p *Proxy) Checked(k Check, reply resp.Value) (ended int) {
	if len(reply.Elems) != len(k.conns) {
		return 0
	}
	for i, c := range k.conns {
		if c.link.number != k.numbers[i] {
			continue
		}
		broken := c.link.silence.judge(relay.ParseTraffic(reply.Elems[i]))
		if broken {
			c.LinkEnded(c.link.number, "the connection passes no bytes")
			ended++
		}
	}
	return ended
}
