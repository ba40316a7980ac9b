package proxy

import "time"

// The first of the members is the one in the application's zone, so the proxy returns to it once it has been ready for a while. New
// links go there at once. The member that they leave is well, so an old link moves only when its connection cannot notice that (ties.go).
//
// A login outlasts its password only on its old link. So the proxy first tries it, with a [Question].
// A connection whose password was removed therefore stays. MONITOR shows the login and the settings of one that moves, but no probes.

const (
	defaultReturnAfter = 30 * time.Second
	// proofTime is the time for which a login that has worked is trusted to work again.
	proofTime = 10 * time.Second
)

// homing is the state of the links' return.
type homing struct {
	allowed   int         // links that may still move until the next tick
	anonymous credential  // stands for the lack of a login
	unproved  *credential // a link waits for the proof of this login; nil: none
}

// returnToPreferred chooses the first given member that has been steady, if it precedes the chosen one. That is none of [Members.Moves].
func (m *Members) returnToPreferred() {
	for _, who := range m.all {
		if who == m.current || !who.given {
			return
		}
		steady := m.serves(who) && who.heard-who.steadySince >= m.returnAfter
		if steady && !who.lowDisk && who.level >= m.current.level {
			m.current = who
			m.since = m.now
			return
		}
	}
}

// outlastsMove reports whether a link can stay after a change of the chosen member, because its own member is another one, and ready.
func (c *Conn) outlastsMove() bool {
	who := c.members.find(c.link.address)
	return c.link.phase == serving && who != nil && who != c.members.left && c.members.serves(who)
}

// isPlain reports whether a new link can restore all the state of the connection, and miss nothing.
func (c *Conn) isPlain() bool {
	s := &c.state
	return !c.pinned && !s.watching && !s.tracking && s.subscriptions() == 0
}

// isAway reports whether a plain connection has its link at another member than the chosen one, which has refused none lately.
func (c *Conn) isAway() bool {
	m := &c.members
	if c.link.phase != serving || c.link.address == m.Current() {
		return false
	}
	return c.isPlain() && m.Ready() && m.now >= m.current.avoidUntil+m.returnAfter
}

// goHome drops a link that is away, if that costs nothing now, and returns whether it has. The next step begins the new one.
func (c *Conn) goHome() bool {
	if !c.isAway() || c.isTied() || c.inputEnded || c.closing || c.draining {
		return false
	}
	if proved := c.proveLogin(); !proved {
		return false
	}
	if len(c.queue) > 0 || c.state.tx.open || len(c.link.partial) > 0 || c.homing.allowed <= 0 {
		return false
	}
	c.homing.allowed--
	c.leaveByChoice()
	c.link.idle = true
	return true
}

// leaveByChoice drops a link on which nothing has failed.
func (c *Conn) leaveByChoice() {
	c.dropLink()
	c.link.served = false
	c.link.cause = ""
}

// proveLogin asks for a proof of the connection's login if one is due, and returns whether it has one. A login that was refused gets none.
func (c *Conn) proveLogin() (proved bool) {
	entry := c.state.credential
	if entry == nil && !c.state.admitted {
		return true
	}
	if entry == nil {
		entry = &c.homing.anonymous
	}
	if entry.retryAt == 0 && c.now >= entry.proveAt {
		c.homing.unproved = entry
	}
	return entry.retryAt == 0 && c.now < entry.provedUntil
}

// takeProof returns the question that proves a login, if one is due.
func (p *Proxy) takeProof() (q Question, due bool) {
	entry := p.homing.unproved
	if entry == nil {
		return q, false
	}
	p.homing.unproved = nil
	entry.proveAt = p.now + proofTime
	who := p.members.accepting()
	return Question{Address: who.address, Login: entry.args, User: entry.user, credential: entry, roster: who.roster}, true
}
