package conn

import (
	"sync/atomic"

	"diskv/internal/redis/push"
	"diskv/internal/sys/iolock"
)

// maxBacklog is the size of unsent messages at which a client loses its connection, if
// it has no subscription and no hard limit.
const maxBacklog = 32 << 20

// pushQueue holds the unsent messages of one client. A connected client misses none.
//
// Only the holder of sending writes to the connection. The client's goroutine holds it
// from the arrival of a command until the reply has left, and while a poller has the client. So a message
// never splits a reply, and never overtakes the reply to an executed command. At other
// times a temporary goroutine sends the messages. detached.go has an exception.
//
// A command may wait many seconds for a leader, and a cache must not keep old values meanwhile. So a client that
// gets invalidations gives up sending while its commands are not executed; see [Output.LetPushesPass].
type pushQueue struct {
	sending  iolock.Mutex
	held     bool        // by the client's goroutine, which alone uses this field
	urgent   atomic.Bool // the client has been the target of CLIENT TRACKING
	replying atomic.Bool // the loop has executed a command of an urgent client, which does not hold sending yet

	push.Queue
}

// Push implements [push.Receiver].
func (c *Conn) Push(m *push.Message) bool { return c.Out.pushes.Add(m) }

// PushReply queues a message that answers the present command. Only the client's goroutine may call it. While that holds the
// writer, its next flush sends the message, and a second goroutine would only cost two wake-ups.
func (c *Conn) PushReply(m *push.Message) {
	if q := &c.Out.pushes; q.held {
		q.AddUndrained(m)
	} else {
		q.Add(m)
	}
}

// Oldest implements [tracking.Conn].
func (c *Conn) Oldest() *push.Message { return c.Out.pushes.Oldest() }

// Drop implements [tracking.Conn], and the connection of a subscriber.
func (c *Conn) Drop() {
	if c.Out.pushes.Close() {
		c.pool.Loop.Logger().Warn("a subscriber or a client with CLIENT TRACKING was disconnected, because this member may have missed messages or changes", "client", c.addr)
		c.pool.serving.Go(c.HangUp) // closing a TLS connection may block
	}
}

// DiscardPushes drops the queued messages.
func (c *Conn) DiscardPushes() { c.Out.pushes.Discard() }

// ClosePushes drops the queued messages and all later ones.
func (c *Conn) ClosePushes() { c.Out.pushes.Close() }

// ExpectInvalidations makes the client's messages urgent. Any goroutine may call it.
func (c *Conn) ExpectInvalidations() { c.Out.pushes.urgent.Store(true) }

// Backlogged implements [push.Owner].
func (o *Output) Backlogged(bytes int64) bool {
	limit := o.conn.outputLimit()
	return limit.Exceeded(bytes) || limit.Hard == 0 && !o.conn.service.Traits().Subscribed && bytes >= maxBacklog
}

// StartDrain implements [push.Owner].
func (o *Output) StartDrain() { o.pool.serving.Go(o.drain) }

// Overflowed implements [push.Owner].
func (o *Output) Overflowed() { o.pool.serving.Go(o.conn.dropBacklogged) }

// signal wakes the receiver of a channel with capacity 1.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// drain sends messages until the queue is empty.
func (o *Output) drain() {
	o.conn.polling.recall()
	var out []byte
	for q, more := &o.pushes, true; more; {
		o.conn.service.YieldToReply()
		q.sending.Lock()
		queued := q.Bytes() // before the look at replying: these messages precede the execution
		passes := !q.replying.Load()
		if passes {
			out = o.writePushes(o.appendPushes(out, queued))
		}
		more = q.GoesOn(passes) // otherwise the client sends them after its reply
		q.sending.Unlock()
	}
}

// appendPushes appends so many bytes of queued messages to out, and sends out whenever it is full. It
// leaves later messages in the queue, so that a flood cannot hold up the client's commands.
// The caller holds sending.
func (o *Output) appendPushes(out []byte, queued int64) []byte {
	traits := o.conn.service.Traits()
	for left := queued; left > 0; {
		m := o.pushes.Pop()
		if m == nil {
			break
		}
		left -= m.Size()
		switch {
		case traits.Link: // it became one after a client had chosen it for REDIRECT
			continue
		case m.Monitor && !traits.Monitor:
			continue
		case traits.RESP3:
			out = append(out, m.Head3...)
		case m.Optional && !traits.Subscribed:
			continue
		default:
			out = append(out, m.Head2...)
		}
		if len(m.Body) >= FlushBytes { // too large to copy for each receiver
			out = o.writePushes(out)
			o.writePushes(m.Body)
			continue
		}
		out = append(out, m.Body...)
		if len(out) >= FlushBytes {
			out = o.writePushes(out)
		}
	}
	return out
}

// TakePushes puts the queued messages behind the replies so far. The caller has locked the writer.
func (o *Output) TakePushes() { o.take(o.pushes.Bytes()) }

// SortPushes prepares the queued messages for TakePushesBefore.
func (o *Output) SortPushes() { o.pushes.Sort() }

// TakePushesBefore is TakePushes for the messages that were caused before a moment.
func (o *Output) TakePushesBefore(moment push.Moment) { o.take(o.pushes.BytesBefore(moment)) }

// take is appendPushes for the client's goroutine. The client may read nothing until it has sent its pipeline.
func (o *Output) take(queued int64) {
	if queued <= 0 {
		return
	}
	if int64(len(o.buf))+queued >= FlushBytes { // otherwise nothing is sent yet
		defer o.conn.In.readAhead()()
	}
	o.expectSmall(int(min(queued, FlushBytes)))
	o.buf = o.appendPushes(o.buf, queued)
}

// writePushes sends out and returns it emptied.
func (o *Output) writePushes(out []byte) []byte {
	o.prepareWrite()
	if !o.write(out) {
		o.conn.closeSocket() // the client may have received half a message
		o.pushes.Close()
	}
	o.SetUnsent(0)
	return out[:0]
}

// LockWriter keeps other goroutines from sending until the next flush.
func (o *Output) LockWriter() {
	q := &o.pushes
	if q.held {
		return
	}
	if !q.sending.TryLock() {
		defer o.conn.In.readAhead()() // drain may wait for the client
		q.sending.Lock()
	}
	q.held = true
	if o.detached { // the answers to the detached commands come first
		o.detached = false
		o.TakePushes()
	}
}

func (o *Output) unlockWriter() {
	if q := &o.pushes; q.held {
		q.held = false
		q.sending.Unlock()
	}
}

// Urgent reports whether the client's messages must not wait for commands that are not executed yet.
func (o *Output) Urgent() bool { return o.pushes.urgent.Load() }

// LetPushesPass sends the finished replies of an urgent client, and lets messages leave until the next LockWriter.
// It does nothing between HoldPushes and TakeBack.
func (o *Output) LetPushesPass() {
	if !o.Urgent() || o.pushes.replying.Load() {
		return
	}
	o.LockWriter()
	if !o.Send() {
		o.conn.Quit()
	}
	o.unlockWriter()
	o.pushes.Resume()
}

// HoldPushes keeps later messages behind the reply to a command that is being executed. Any goroutine may call it.
func (o *Output) HoldPushes() { o.pushes.replying.Store(true) }

// TakeBack ends LetPushesPass and HoldPushes.
func (o *Output) TakeBack() {
	o.LockWriter()
	o.pushes.replying.Store(false)
}
