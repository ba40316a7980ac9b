package proxy

import (
	"time"

	"diskv/internal/state/switchover"
)

// During diskvctl migrate, either the group or a Redis takes the commands. Services can then move to the proxy one by one,
// while the others still use Redis directly.
//
// The proxy learns the side from the identities of the members. While that is Redis, the driver passes the bytes of each
// connection on unchanged, and the connection has no [Conn]. When the side changes, all connections close, as in a failover of
// Sentinel. Nothing is repeated, so no write runs on both sides.
//
// The proxy may believe in the wrong side for a moment. That loses no write, because the tool never lets both sides accept one.

// MaxHold is the time for which a new connection waits for its side. It bounds the effect of a tool that has died in a switch.
const MaxHold = 3 * time.Second

// holds has that time for the phases of the way back. Redis is a primary a moment before it accepts writes. The phase then
// lasts until the Sentinels are restored, which no application has to await.
var holds = map[switchover.Phase]time.Duration{switchover.Returning: MaxHold, switchover.Restoring: 300 * time.Millisecond}

// sides is the knowledge about a move.
type sides struct {
	switchover.Summary
	holdUntil time.Duration
}

// noteMove takes what a member says about a move. A failover of Redis gets no new version, so then only the chosen member counts.
func (m *Members) noteMove(who *member) {
	known := &m.sides
	if !m.answers(who) || who.cluster != m.cluster || m.cluster == "" {
		return
	}
	if who.move.Version < known.Version || who.move.Version == known.Version && (who != m.current || !who.ready) {
		return
	}
	if known.Phase != who.move.Phase {
		known.holdUntil = m.now + holds[who.move.Phase]
	}
	known.Summary = who.move
}

// Redis returns the server that takes the commands in the group's place, or the zero value.
func (m *Members) Redis() switchover.Primary { return m.sides.Primary }

// Settled reports whether new connections belong to the group, and no move can change that.
func (m *Members) Settled() bool { return m.sides.Phase == switchover.None && !m.Holds() }

// Holds reports whether new connections should wait, because no member has answered yet, or Redis is about to take over.
func (m *Members) Holds() bool {
	return m.cluster == "" && m.now < MaxHold || m.now < m.sides.holdUntil
}

// followSide closes the connections to the group when Redis has taken over.
func (p *Proxy) followSide() {
	if p.redis == p.members.Redis() {
		return
	}
	p.redis = p.members.Redis()
	for _, c := range p.conns {
		c.close()
		c.step()
	}
}
