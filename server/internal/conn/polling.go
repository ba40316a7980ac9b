package conn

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
	conn   *Conn
	poller *poller       // nil: there is none, and recalled is set
	back   chan struct{} // capacity 1

	state    atomic.Uint32
	recalled atomic.Bool            // the client stays with its goroutine from now on
	alarm    atomic.Pointer[func()] // the task of goWhenHeard; nil: none waits

	// now is the uptime at the poller's last look at the clock, which serves all commands that it
	// parses then. It is 0 while the client's goroutine is the owner.
	now time.Duration

	submitted bool // a poller has passed the batch to the event loop
	drained   bool // the socket is empty until the next event
	tcp       bool // a short read proves an empty socket
}

// The states of polling.
const (
	owned        uint32 = iota
	eventPending        // owned, with an event since the last read
	idle
)

// owner is the next owner of a client after the work of a poller.
type owner uint8

const (
	nobody owner = iota
	ownGoroutine
	eventLoop
)

func newPolling(c *Conn, p *poller) *polling {
	l := &polling{conn: c, poller: p, back: make(chan struct{}, 1)}
	l.tcp = !c.unix()
	l.recalled.Store(p == nil || transport.IsEncrypted(c.socket)) // a poller uses the socket directly
	return l
}

// DelayPolling keeps the client with its goroutine for the next rounds, after work that a poller cannot do.
func (c *Conn) DelayPolling() { c.pollableRounds = 0 }

// Submitted reports whether a poller has passed the present batch to the event loop. The loop then ends it with BatchDone.
func (c *Conn) Submitted() bool { return c.polling.submitted }

// TakeSubmitted makes the caller responsible for the present batch, and returns the earlier value of Submitted.
func (c *Conn) TakeSubmitted() bool {
	submitted := c.polling.submitted
	c.polling.submitted = false
	return submitted
}

// BatchDone returns the client from the event loop to its poller.
func (c *Conn) BatchDone() {
	l := c.polling
	l.poller.gathered = append(l.poller.gathered, l)
}

// Now returns the uptime for a command that has just been parsed.
func (c *Conn) Now() time.Duration {
	if c.polling.now != 0 {
		return c.polling.now
	}
	return c.pool.Loop.Uptime()
}

// pollable reports whether a poller should take the client now.
func (c *Conn) pollable() bool {
	if c.pollableRounds <= pollAfter || c.polling.recalled.Load() {
		return false
	}
	return c.loggedIn && !c.In.Partial() && !c.In.ahead.pending() && c.service.Pollable()
}

// poll lets a poller serve the client for as long as it can.
func (c *Conn) poll() {
	c.In.showHeld()
	c.Out.LockWriter()
	c.polling.handOver()
	c.DelayPolling()
	if c.polling.submitted {
		c.service.Finish()
	}
}

func (c *Conn) hasBatch() bool {
	commands, _ := c.service.Batch()
	return commands > 0
}

// handOver hands the client to its poller, and waits until the client comes back.
// Meanwhile the arguments of commands alias the reader's buffer. A poller reads again only when
// all commands have their replies.
func (l *polling) handOver() {
	l.conn.In.reader.Lend(true)
	l.state.Store(idle)
	if l.recalled.Load() || l.conn.pool.stopping.Load() {
		l.recall()
	} else if err := l.poller.add(l); err != nil {
		l.recall()
	}
	select {
	case <-l.back:
	case <-l.conn.pool.closed: // the pollers and the event loop have ended
	}
	l.poller.remove(l)
	l.now = 0
	l.conn.In.reader.Lend(false)
	if l.conn.taken || l.conn.hasBatch() {
		l.conn.In.reader.GiveAway()
	}
}

// claim records an event, and reports whether the caller has become the owner.
func (l *polling) claim() bool { return l.state.Swap(eventPending) == idle }

func (l *polling) giveBack() { l.back <- struct{}{} }

// recall takes the client from its poller for ever. Any goroutine may call it.
func (l *polling) recall() {
	l.recalled.Store(true)
	l.ring()
	if l.claim() {
		l.giveBack()
	}
}

// advance fills the next batch. Without a command it sends the replies and reads more.
func (l *polling) advance() owner {
	for {
		for l.conn.peek() {
			if !l.conn.service.Try() {
				break
			}
			l.conn.taken = false
		}
		switch {
		case l.conn.hasBatch() && (l.conn.taken || l.conn.In.MayHaveMore()) && l.conn.service.WantsMore():
			return ownGoroutine // it can add the rest of the pipeline to this batch
		case l.conn.hasBatch():
			l.sendEarly()
			return eventLoop
		case l.conn.taken || l.conn.In.reader.Partial():
			return ownGoroutine
		}
		if !l.conn.Out.trySend() {
			return ownGoroutine
		}
		l.conn.Out.endLoan()
		l.conn.In.endPipeline()
		if l.drained {
			l.conn.Out.debt.endPipeline()
			if l.state.CompareAndSwap(owned, idle) {
				return nobody
			}
		}
		l.state.Store(owned)
		if l.recalled.Load() {
			return ownGoroutine
		}
		if err := l.conn.In.reader.Fill(l); errors.Is(err, unix.EAGAIN) {
			continue
		}
		if !l.conn.In.reader.Ready() {
			return ownGoroutine
		}
	}
}

// sendEarly sends the replies so far, if a crowd of clients cannot keep so many during the next batch.
func (l *polling) sendEarly() {
	if out := &l.conn.Out; !l.conn.Owns(out.Len()) {
		if sent := out.trySend(); sent {
			out.endLoan()
		}
	}
}

// answer takes the replies of a finished batch, and advances.
func (l *polling) answer() owner {
	l.now = l.conn.pool.Loop.Uptime()
	if !l.conn.service.TryFinish(l.now) {
		return ownGoroutine
	}
	l.submitted = false
	return l.advance()
}

// Read returns the arrived bytes, or fails with EAGAIN.
func (l *polling) Read(b []byte) (int, error) {
	n, err := l.conn.raw.ReadNow(b)
	l.conn.In.filled = n == len(b)
	l.drained = n == 0 || l.tcp && n < len(b)
	if n > 0 {
		l.conn.countRead(n)
		l.now = l.conn.pool.Loop.Uptime()
	}
	return n, err
}
