package proxy

import (
	"slices"
	"time"

	"diskv/internal/redis/resp"
)

// A client may close its sending side and read on, as nc -N does. As with Redis, its commands run up to the first one that has to wait.
// Only the member knows which one that is, so a blocking command is sent, and ends the connection when its ticket arrives.
//
// A worker that has died looks the same until it gets bytes. So a job is only offered: it returns to its queue unless the driver has written it.

// leastWait is the time after which a WAIT or WAITAOF counts as waiting, since it gets no ticket.
const leastWait = time.Second

// HungUp notes that the end of the input has arrived, perhaps behind bytes that the driver has yet to pass.
func (c *Conn) HungUp() {
	c.ending.hungUp = true
	if len(c.queue) > 0 && c.hasWaited(c.queue[0]) {
		c.InputEnded()
	}
}

// hasWaited reports whether the first command is known to wait.
func (c *Conn) hasWaited(cmd *command) bool {
	if cmd.awaitsReplicas() {
		return c.sent > 0 && c.now-cmd.begunAt >= leastWait
	}
	return cmd.wait != nil && cmd.wait.ticket != 0
}

// abandonsWait reports whether the application has left the first command, which is one that may wait.
func (c *Conn) abandonsWait(cmd *command) bool {
	return c.inputEnded && (c.gone || c.ending.gaveUp || c.hasWaited(cmd))
}

// fallsShort reports whether a reply shows that a WAIT or WAITAOF has had to wait for its timeout.
func (c *command) fallsShort(reply []byte) bool {
	if !c.awaitsReplicas() || isError(reply) || len(c.args) < 3 {
		return false
	}
	count := valueOf(reply)
	if len(count.Elems) > 0 {
		count = count.Elems[len(count.Elems)-1]
	}
	wanted, _ := resp.ParseInt(c.args[len(c.args)-2])
	return count.Kind == resp.KindInt && count.Int < wanted
}

// offerJob takes the operation of a pop that has its reply, if the worker may have left.
func (c *Conn) offerJob(cmd *command, reply []byte) {
	mayHaveLeft := c.inputEnded || c.ending.hungUp
	if !mayHaveLeft || cmd.session == nil || !cmd.hasJob(reply) {
		return
	}
	c.offer = &command{session: cmd.session, seq: cmd.seq, wait: cmd.wait, replyBytes: cmd.replyBytes}
	cmd.session = nil
}

// Offers reports whether the output has such a job. The driver should then look for a reset before it calls [Conn.Wrote].
func (c *Conn) Offers() bool { return c.offer != nil }

// confirmOffer ends an offer whose job has been written.
func (c *Conn) confirmOffer() {
	if c.offer != nil && c.unwritten == 0 {
		c.release(c.offer)
		c.offer = nil
	}
}

// withdrawOffer closes a connection whose job has reached nobody, so that the job returns.
func (c *Conn) withdrawOffer() {
	if c.offer == nil {
		return
	}
	c.close()
	c.queue = slices.Insert(c.queue, 0, c.offer)
	c.offer = nil
}
