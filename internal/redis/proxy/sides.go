package proxy

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/verdict"
)

// During diskvctl migrate, either the group or a Redis takes the commands. Services can then move to the proxy one by one,
// while the others still use Redis directly.
//
// The proxy learns the side from the identities of the members. While that is Redis, the driver passes the bytes of each
// connection on unchanged, and the connection has no [Conn]. When the side changes, all connections close, as in a failover of
// Sentinel. Nothing is repeated, so no write runs on both sides.
//
// The proxy may believe in the wrong side for a moment. That loses no write, because the tool never lets both sides accept one.

// MaxHold is the time for which a new connection waits for the first answer of a member, or for a Redis that is no primary.
const MaxHold = 3 * time.Second

// sides is the knowledge about a move.
type sides struct {
	relay.Move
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
	if known.Hold != who.move.Hold {
		known.holdUntil = m.now + who.move.Hold
	}
	known.Move = who.move
}

// Redis returns the server that takes the commands in the group's place, or the zero value.
func (m *Members) Redis() relay.Primary { return m.sides.Primary }

// Settled reports whether new connections belong to the group, and no move can change that.
func (m *Members) Settled() bool { return !m.sides.Open && !m.Holds() }

// Holds reports whether new connections should wait: for the first answer of a member, for Redis to take over, or for the chosen
// member to learn that the group has.
func (m *Members) Holds() bool {
	lags := m.Ready() && m.current.move.Primary.Address != "" && m.Redis().Address == ""
	return m.cluster == "" && m.now < MaxHold || m.now < m.sides.holdUntil || lags
}

// isRefusedByMove reports whether a reply shows that the group is handing its writes back. The connection should close instead:
// libraries then send the command again, but the workers of Celery and RQ exit at that error, and BullMQ runs the job twice.
// A transaction or a script has that refusal within its error.
func (c *Conn) isRefusedByMove(reply []byte) bool {
	if !c.members.sides.Open || !isError(reply) {
		return false
	}
	return bytes.Contains(reply, []byte(verdict.ReadOnly)) || bytes.Contains(reply, []byte(verdict.ReadOnlyScript))
}

// leaveSide lets the connection end as soon as it has the replies to all commands that may have run. They may hold jobs, which
// a group that follows Redis cannot take back.
func (c *Conn) leaveSide() {
	c.leavesBy = cmp.Or(c.leavesBy, c.now+c.Patience)
}

// hasLeftSide reports whether such a connection should close now.
func (c *Conn) hasLeftSide() bool {
	return c.leavesBy != 0 && (c.now >= c.leavesBy || !slices.ContainsFunc(c.queue, (*command).mayHaveRun))
}

// takeDismissal ends a connection that its member has closed on purpose. diskvctl migrate back does that, so during a move the
// connection first fetches its replies, under a new token.
func (c *Conn) takeDismissal() {
	if !c.members.sides.Open || c.closing {
		c.close()
		return
	}
	c.leaveSide()
	c.token += "+"
	c.dropLink()
}

// followSide ends the connections to the group when Redis has taken over.
func (p *Proxy) followSide() {
	if p.redis == p.members.Redis() {
		return
	}
	p.redis = p.members.Redis()
	for _, c := range p.conns {
		c.leaveSide()
		c.step()
	}
}
