package conn

import (
	"bytes"

	"diskv/internal/redis/push"
)

// In Redis a SUBSCRIBE begins when it arrives, and programs such as Celery rely on that without awaiting its confirmation. Here the writer
// can be busy for long: the client may have unread messages, and a confirmation waits for the other members. So the commands of a
// subscriber run detached, which is without the writer. Their answers join the queue of messages, and its goroutine sends them.
//
// A long pipeline still waits for the writer. Its confirmations would otherwise fill the queue, and end the connection.

// mayDetach reports whether the present command can run so.
func (c *Conn) mayDetach() bool {
	if c.Out.pushes.held || c.Out.Mark() > 0 || !c.service.Detachable() {
		return false
	}
	return c.In.reader.Buffered() < c.bufferBytes()/2
}

// doDetached runs it, and queues its reply.
func (c *Conn) doDetached() {
	o := &c.Out
	o.detached = true
	c.service.Do()
	if o.detached && o.Len() > 0 {
		o.pushes.Add(&push.Message{Body: bytes.Clone(o.buf)})
		o.Truncate(0)
	}
}

// Detached reports whether the commands since the last flush have left all output to the queue of messages.
func (o *Output) Detached() bool { return o.detached }

// endRound flushes, unless the commands were detached. It returns false after an error.
func (o *Output) endRound() bool {
	if o.detached {
		return true
	}
	return o.Flush()
}
