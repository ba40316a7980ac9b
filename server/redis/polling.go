package redis

import (
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"diskv/server/transport"
)

// polling hands a client to a poller for a while, as Redis hands one to an I/O thread. Most clients send
// one small command now and then, and waking a goroutine twice for each would cost more than the command.
//
// A poller runs only advance and answer. They know the ordinary case alone: whole
// commands that this member executes, with small replies. They run no handler and never
// block. In every other case they give the client back to its goroutine.
//
// Invariants:
//  1. A client has at most one owner: its goroutine, a poller, or the event loop.
//  2. It has none exactly while state is idle. Whoever ends that state is the owner.
//  3. Only the owner gives the client back, once for each time that a poller has taken it.
type polling struct {
	client *client
	poller *poller       // nil: there is none, and recalled is set
	back   chan struct{} // capacity 1

	state    atomic.Uint32
	recalled atomic.Bool // the client stays with its goroutine from now on

	// now is the uptime at the poller's last look at the clock, which serves all commands that it
	// parses then. It is 0 while the client's goroutine is the owner.
	now time.Duration

	drained bool // the socket is empty until the next event
	tcp     bool // a short read proves an empty socket
}

// The states of polling.
const (
	owned   uint32 = iota
	stirred        // owned, with an event since the last read
	idle
)

// owner is the next owner of a client after the work of a poller.
type owner uint8

const (
	nobody owner = iota
	ownGoroutine
	eventLoop
)

func newPolling(c *client, p *poller) *polling {
	l := &polling{client: c, poller: p, back: make(chan struct{}, 1)}
	l.tcp = !c.unix()
	l.recalled.Store(p == nil || transport.IsEncrypted(c.conn)) // a poller uses the socket directly
	return l
}

// handOver hands the client to its poller, and waits until the client comes back.
// Meanwhile the arguments of commands alias the reader's buffer. A poller reads again only when
// all commands have their replies.
func (l *polling) handOver() {
	c := l.client
	c.reader.Lend(true)
	l.state.Store(idle)
	if l.recalled.Load() || c.server.stopping.Load() || l.poller.add(l) != nil {
		l.recall()
	}
	select {
	case <-l.back:
	case <-c.server.closed: // the pollers and the event loop have ended
	}
	l.poller.remove(l)
	l.now = 0
	c.reader.Lend(false)
	if c.next.Args != nil || len(c.batch.reqs) > 0 {
		c.reader.GiveAway()
	}
}

// claim records an event, and reports whether the caller has become the owner.
func (l *polling) claim() bool { return l.state.Swap(stirred) == idle }

func (l *polling) giveBack() { l.back <- struct{}{} }

// recall takes the client from its poller for ever. Any goroutine may call it.
func (l *polling) recall() {
	if l.recalled.Store(true); l.claim() {
		l.giveBack()
	}
}

// advance fills the next batch. Without a command it sends the replies and reads more.
func (l *polling) advance() owner {
	c := l.client
	for {
		for c.peek() && c.batchHere(&c.next, c.server.router.View()) {
			c.next = command{}
		}
		switch {
		case len(c.batch.reqs) > 0:
			return eventLoop
		case c.peek() || c.reader.Partial() || !l.send():
			return ownGoroutine
		case l.drained && l.state.CompareAndSwap(owned, idle):
			return nobody
		}
		if l.state.Store(owned); l.recalled.Load() {
			return ownGoroutine
		}
		if err := c.reader.Fill(l); !errors.Is(err, unix.EAGAIN) && !c.reader.Ready() {
			return ownGoroutine
		}
	}
}

// clock returns the uptime for a command that has just been parsed.
func (l *polling) clock() time.Duration {
	if l.now != 0 {
		return l.now
	}
	return l.client.server.node.Uptime()
}

// answer takes the replies of a finished batch, and advances.
func (l *polling) answer() owner {
	c, b := l.client, &l.client.batch
	if len(c.out)+b.replyBytes >= flushBytes {
		return ownGoroutine
	}
	for i := range b.reqs {
		if !b.reqs[i].executed() || invitesRetry(b.reqs[i].reply) {
			return ownGoroutine
		}
	}
	l.now = c.server.node.Uptime()
	for i := range b.reqs {
		c.complete(&b.reqs[i], l.now)
	}
	b.reset()
	return l.advance()
}

// Read returns the arrived bytes, or fails with EAGAIN.
func (l *polling) Read(b []byte) (int, error) {
	n, err := l.client.raw.ReadNow(b)
	if l.drained = n == 0 || l.tcp && n < len(b); n > 0 {
		l.client.countRead(n)
		l.now = l.client.server.node.Uptime()
	}
	return n, err
}

// send reports whether the socket took all replies at once.
func (l *polling) send() bool {
	c := l.client
	if len(c.out) > 0 && !transport.IsEncrypted(c.conn) {
		n, _ := c.raw.WriteNow(c.out) // the next write meets the error again
		c.countWrite(n)
		c.out = c.out[:copy(c.out, c.out[n:])]
	}
	return len(c.out) == 0
}
