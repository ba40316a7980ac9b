package redis

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/iolock"
	"diskv/internal/push"
)

const (
	// maxBacklog is the size of unsent messages at which a client loses its connection, if
	// it has no subscription and no hard limit.
	maxBacklog = 32 << 20
	// pushPatience is the time for which invalidations wait behind commands that are not executed.
	pushPatience = 20 * time.Millisecond
)

// pushQueue holds the unsent messages of one client. A connected client misses none.
//
// Only the holder of sending writes to the connection. The client's goroutine holds it
// from the arrival of a command until the reply has left, and while a poller has the client. So a message
// never splits a reply, and never overtakes the reply to an executed command. At other
// times a temporary goroutine sends the messages.
//
// A command may wait many seconds for a leader, and a cache must not keep old values meanwhile. So a client that
// gets invalidations gives up sending while its commands are not executed; see [client.letPushesPass].
type pushQueue struct {
	sending  iolock.Mutex
	held     bool        // by the client's goroutine, which alone uses this field
	urgent   atomic.Bool // the client has been the target of CLIENT TRACKING
	replying atomic.Bool // the loop has executed a command of an urgent client, which does not hold sending yet

	push.Queue
}

// Push implements [push.Receiver].
func (c *client) Push(m *push.Message) bool { return c.pushes.Add(m) }

// StartDrain implements [push.Owner].
func (c *client) StartDrain() { c.server.serving.Go(c.drain) }

// Overflowed implements [push.Owner].
func (c *client) Overflowed() { c.server.serving.Go(c.dropSlow) }

// Oldest implements [tracking.Conn].
func (c *client) Oldest() *push.Message { return c.pushes.Oldest() }

// signal wakes the receiver of a channel with capacity 1.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// drain sends messages until the queue is empty.
func (c *client) drain() {
	c.polling.recall()
	var out []byte
	for q, more := &c.pushes, true; more; {
		c.yieldToReply()
		q.sending.Lock()
		queued := q.Bytes() // before the look at replying: these messages precede the execution
		passes := !q.replying.Load()
		if passes {
			out = c.writePushes(c.appendPushes(out, queued))
		}
		more = q.GoesOn(passes) // otherwise the client sends them after its reply
		q.sending.Unlock()
	}
}

// appendPushes appends so many bytes of queued messages to out, and sends out whenever it is full. It
// leaves later messages in the queue, so that a flood cannot hold up the client's commands.
// The caller holds sending.
func (c *client) appendPushes(out []byte, queued int64) []byte {
	for left := queued; left > 0; {
		m := c.pushes.Pop()
		if m == nil {
			break
		}
		left -= m.Size()
		switch {
		case c.shown.Load().link: // it became one after a client had chosen it for REDIRECT
			continue
		case m.Monitor && !c.shown.Load().monitor:
			continue
		case c.shown.Load().resp3:
			out = append(out, m.Head3...)
		case m.Optional && !c.subscribed():
			continue
		default:
			out = append(out, m.Head2...)
		}
		if len(m.Body) >= flushBytes { // too large to copy for each receiver
			out = c.writePushes(out)
			c.writePushes(m.Body)
			continue
		}
		out = append(out, m.Body...)
		if len(out) >= flushBytes {
			out = c.writePushes(out)
		}
	}
	return out
}

// takePushes is appendPushes for the client's goroutine. The client may read nothing until
// it has sent its pipeline.
func (c *client) takePushes() {
	if queued := c.pushes.Bytes(); queued > 0 {
		defer c.input.readAhead()()
		c.out = c.appendPushes(c.out, queued)
	}
}

// writePushes sends out and returns it emptied.
func (c *client) writePushes(out []byte) []byte {
	if c.announceSubscriptions(); !c.write(out) {
		c.hangUp() // the client may have received half a message
		c.pushes.Close()
	}
	c.setUnsent(0)
	return out[:0]
}

// hold keeps other goroutines from sending until the next flush.
func (c *client) hold() {
	q := &c.pushes
	if !q.held && !q.sending.TryLock() {
		defer c.input.readAhead()() // drain may wait for the client
		q.sending.Lock()
	}
	q.held = true
}

func (c *client) release() {
	if q := &c.pushes; q.held {
		q.held = false
		q.sending.Unlock()
	}
}

// letPushesPass sends the finished replies of an urgent client, and lets messages leave until the next hold. It does
// nothing while a handler still needs these replies, or after the execution of a command that has no reply yet.
func (c *client) letPushesPass() {
	q := &c.pushes
	if !q.urgent.Load() || q.replying.Load() || c.executing || len(c.out) > 0 && (c.asking || c.mute != muteNothing) {
		return
	}
	c.hold()
	c.quit = !c.send() || c.quit
	c.release()
	q.Resume()
}

// takeBack ends letPushesPass after a batch.
func (c *client) takeBack() {
	c.hold()
	c.batch.passed = false
	c.pushes.replying.Store(false)
}

// dropSlow disconnects a client that has too many unsent replies or messages.
func (c *client) dropSlow() {
	c.server.metrics.SlowClients.Add(1)
	c.server.node.Logger().Warn("a client that does not read its messages was disconnected: see client-output-buffer-limit", "client", c.addr)
	c.hangUp()
	c.pushes.Close()
}

// closeBacklogged disconnects the clients with the longest queues, until the messages take
// at most half of their memory.
func (srv *Server) closeBacklogged() {
	clients, backlog := srv.clients(), make(map[*client]int64)
	for _, c := range clients {
		backlog[c] = c.pushes.Bytes()
	}
	slices.SortFunc(clients, func(a, b *client) int { return cmp.Compare(backlog[b], backlog[a]) })
	for _, c := range clients {
		if backlog[c] == 0 || !srv.pushed.Tight() {
			return
		}
		c.hangUp()
		if c.pushes.Close() {
			c.dropSlow()
		}
	}
}
