package proxy

import (
	"bytes"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
)

// A read between two writes has a number, and so runs in the log. If it takes long there, the store sends it back with
// [verdict.LongRead], and the member refuses the rest of the round. The read then begins the next round, where it is a query,
// and the later writes wait for its reply. In full memory the member sends a write back in the same way, if it has refused an earlier one
// outside the log.
//
// The link stays, unless the rest of the round may have changed the state of the connection. A new link settles that case like a failure.
//
// A watch survives neither a new link, after which its EXEC aborts, nor an EXEC that is sent back, whose repetition would watch nothing.
// Only the commands from the first operation of a round on can be sent back. So while keys are watched, that is a write, the commands
// behind it must leave no state, and a transaction begins the next round.

// resumption is the state of a link after a long read.
type resumption struct {
	skipped int  // commands of the round that have had their refusal; 0: the round goes on
	resumed bool // a command has resumed since the last long read, or since the link began
	// most bounds the commands of the next round; 0: no bound. Otherwise each long read would send the whole rest of its pipeline again.
	// It falls at most by half, because a read may only have come before the receipts that make space for its reply.
	most int
}

// leastRound is the bound on a round behind a long read.
const leastRound = 8

var replyLongRead = resp.AppendError(nil, verdict.LongRead)

// resumes returns whether the next command gets [relay.Prefix.Resumes], and notes that.
func (c *Conn) resumes() bool {
	r := &c.link.resumption
	if r.resumed {
		return false
	}
	r.resumed = true
	return true
}

// limit returns the most commands of the next round.
func (r *resumption) limit() int {
	if r.most == 0 {
		return maxRound
	}
	return r.most
}

// widen follows a round with numbers.
func (r *resumption) widen() { r.most = min(2*r.most, maxRound) }

// mayResume reports whether the member can refuse the rest of the round without a trace.
func (c *Conn) mayResume() bool {
	inTransaction := false
	for i, cmd := range c.queue[:c.sent] {
		switch {
		case cmd.answer != nil || cmd.outcome != open || i == 0 && cmd.verb != ofStore:
			return false
		case cmd.verb == multi:
			inTransaction = true
		case cmd.verb == exec:
			inTransaction = false
		case !cmd.leavesNoState():
			return false
		}
	}
	return !inTransaction
}

// leavesNoState reports whether the connection is the same after the command, so that it can be sent again on the same link.
func (c *command) leavesNoState() bool {
	return c.verb == ofStore || c.verb == publish || c.verb == harmless
}

// skip takes the reply to a long read, or to a later command of its round. The last one lets the next round begin.
func (c *Conn) skip(reply []byte) {
	r := &c.link.resumption
	if cmd := c.queue[r.skipped]; cmd.session != nil && !bytes.Equal(reply, replyLongRead) {
		c.breakLink("the member has not refused a command behind a long read: " + string(reply[:min(len(reply), 80)]))
		return
	}
	r.skipped++
	if r.skipped < c.sent {
		return
	}
	answered := len(c.roles) - c.sent
	*r = resumption{most: min(max(2*answered, len(c.roles)/2, leastRound), maxRound)}
	for _, cmd := range c.queue[:c.sent] {
		c.release(cmd)
	}
	c.sent = 0
}
