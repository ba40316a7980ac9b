package proxy

import "time"

// The proxy holds each command until its reply, and each reply until it is whole and the application has read it. Above the limit it
// reads only for connections that hold little. A command or a reply may be larger than the limit, so one connection at a time
// has the turn to complete one. A connection that holds much and makes no progress is closed.

const (
	// allowance is the memory that each connection may always use for commands, and again for replies.
	allowance = 64 << 10
	// maxBacklog is the memory of the unanswered commands at which a connection reads no further ones.
	maxBacklog = 2 << 20
	// stallTime is the time for which a connection may hold memory that others need.
	stallTime = 5 * time.Second
)

// memory is the account of all connections.
type memory struct {
	limit, total int64
	// The connections that may exceed the limit; nil: none.
	commandTurn, replyTurn *Conn
}

// usage is the part of one connection.
type usage struct {
	commands, replies int64
	progressAt        time.Duration // when the application has last sent or taken bytes
	refused           bool          // the driver waits for memory
}

// account brings the usage up to date.
func (c *Conn) account() {
	u, m := &c.usage, &c.memory
	m.total -= u.commands + u.replies
	u.commands = c.queueBytes + c.state.txBytes + int64(len(c.link.requests))
	if c.reader != nil {
		u.commands += int64(c.reader.Held())
	}
	u.replies = c.unwritten + int64(len(c.link.partial))
	m.total += u.commands + u.replies
	if m.commandTurn == c && u.commands <= allowance {
		m.commandTurn = nil
	}
	if m.replyTurn == c && u.replies <= allowance {
		m.replyTurn = nil
	}
}

// AdmitInput decides whether the driver may read from the application now. If not, the connection changes when it should ask again.
func (c *Conn) AdmitInput() bool {
	if c.queueBytes >= maxBacklog || c.pinned && len(c.link.requests) >= maxBacklog {
		c.usage.refused = true
		return false
	}
	return c.admit(c.usage.commands, len(c.queue) == 0, &c.memory.commandTurn)
}

// AdmitReplies is [Conn.AdmitInput] for the link.
func (c *Conn) AdmitReplies() bool {
	admitted := c.admit(c.usage.replies, c.unwritten == 0, &c.memory.replyTurn)
	c.link.silence.paused = !admitted
	return admitted
}

// admit decides about more bytes for a connection that holds some. stuck means that only more bytes can free these.
func (c *Conn) admit(held int64, stuck bool, turn **Conn) bool {
	if held <= allowance || c.memory.total <= c.memory.limit {
		return true
	}
	if stuck && *turn == nil {
		*turn = c
		c.usage.progressAt = c.now
	}
	admitted := stuck && *turn == c
	c.usage.refused = c.usage.refused || !admitted
	return admitted
}

// watchMemory closes a connection that keeps memory from others. It returns whether the connection needs a step.
func (c *Conn) watchMemory() bool {
	u, m := &c.usage, &c.memory
	asks := u.refused
	u.refused = false
	idle := c.now - u.progressAt
	holds := c.unwritten > allowance || m.commandTurn == c && len(c.queue) == 0
	hoards := holds && m.total > m.limit && idle >= stallTime
	lingers := c.closing && c.unwritten > 0 && idle >= max(c.Patience, stallTime)
	if !hoards && !lingers {
		return asks
	}
	c.counts.Evicted++
	c.dropOutput()
	c.close()
	return true
}
