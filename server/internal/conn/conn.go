// Package conn owns the sockets of clients and their buffers. It knows no command: it cuts the input into lists of
// arguments for a [Service], and sends the bytes that the service appends to the [Output].
//
// Each connection has a goroutine, which may block anywhere. While the service can take its commands without blocking,
// that goroutine sleeps and a poller serves the connection (polling.go). A [Pool] bounds the memory of all connections.
package conn

import (
	"bytes"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/host"
	"diskv/server/node"
	"diskv/server/transport"
)

// Service executes the commands of one connection. It may collect them in a batch, whose replies come later.
type Service interface {
	// Take receives the next command, or the error that the input had in its place. It never blocks.
	Take(args [][]byte, err error)
	// Detachable reports whether that command follows no batch, and is answered at once, by messages or by a short reply.
	Detachable() bool
	// Do answers that command, or adds it to the batch.
	Do()
	// Finish answers the batch.
	Finish()
	// AwaitMore follows the last whole command. It may wait for another one, and reports whether that has come.
	AwaitMore() bool
	// MayReconnect reports whether the client would lose neither a transaction nor messages if its connection ended between two commands.
	MayReconnect() bool
	// Quit precedes the last replies.
	Quit()

	// Traits describes the client. Any goroutine may call it.
	Traits() Traits
	// YieldToReply delays the goroutine that sends messages, while a reply must precede them.
	YieldToReply()

	Polled
}

// Polled is the part of a [Service] that a poller uses. No method blocks.
type Polled interface {
	// Pollable reports whether a poller can serve the client in its present state.
	Pollable() bool
	// Try is Do if that only adds the command to the batch. Otherwise it returns false.
	Try() bool
	// WantsMore reports whether the batch would gain from commands that have already arrived.
	WantsMore() bool
	// Batch returns the size of the batch, and the input with which the event loop executes it.
	Batch() (commands int, submit node.Input)
	// TryFinish is Finish for an executed batch with small replies. Otherwise it returns false. now is the uptime.
	TryFinish(now time.Duration) bool
}

// Traits are the facts about a client that decide its limits and the form of its messages.
type Traits struct {
	RESP3      bool
	Subscribed bool
	Monitor    bool
	Waiting    bool // is blocked or a replica, so its silence is normal
	NoEvict    bool
	Member     bool // another member has opened the connection
	Link       bool // that member takes all bytes for replies
}

// Conn is the connection of one client. Only its present owner may use it (see [polling]), unless a method says otherwise.
type Conn struct {
	In  Input
	Out Output

	pool    *Pool
	service Service
	socket  net.Conn
	raw     host.Socket

	charge  charge
	waiting waiting

	polling        *polling
	pollableRounds int  // rounds since the last one that a poller could not have served
	taken          bool // the service has a command that it has not handled yet
	loggedIn       bool
	quitting       bool
	garbled        bool // the client has broken the protocol
	cut            bool // the input has ended with errCut

	// Read by other goroutines.
	number            uint64
	since             time.Time
	addr, laddr       string
	fd                int
	heard             atomic.Int64 // latest read or write, in ns since since
	bytesIn, bytesOut atomic.Int64
	closed            atomic.Bool            // by this member
	leaving           atomic.Bool            // see leaving.go
	token             atomic.Pointer[string] // of a relay; nil: none
	role              toldRole
	released          chan struct{}
}

// NewConn returns the connection for an accepted socket, or for TLS on top of it. first holds the bytes that were already read.
func (p *Pool) NewConn(socket net.Conn, first []byte) *Conn {
	c := &Conn{pool: p, socket: socket, number: p.opened.Add(1), since: time.Now(), released: make(chan struct{})}
	c.raw = host.SocketOf(transport.Socket(socket))
	_ = c.raw.Control(func(fd uintptr) { c.fd = int(fd) })
	c.addr, c.laddr = addresses(socket)
	c.polling = newPolling(c, p.pollers.of(c.number))

	c.Out = Output{conn: c, pool: p}
	c.Out.staged.spool = &p.spool
	c.Out.pushes.Memory = p.pushed
	c.Out.pushes.Owner = &c.Out

	c.In = Input{conn: c, pool: p, timed: true} // the wait for the first bytes may have left a deadline
	c.charge.account = p.Memory.Open()
	c.In.ahead.memory = p.Memory
	c.In.ahead.spooled.spool = &p.spool
	c.In.reader = resp.NewCommandReader(&c.In, p.Reader)
	_ = c.In.reader.Fill(bytes.NewReader(first))
	c.countRead(len(first))
	return c
}

// Attach gives the connection its service, before any other use.
func (c *Conn) Attach(s Service) { c.service = s }

// pollAfter is the number of ordinary rounds after which a poller takes a client. A round
// ends when all arrived commands have their replies.
const pollAfter = 2

// Serve answers commands until the client disconnects, the service quits, or the pool stops.
func (c *Conn) Serve() {
	c.pool.register(c)
	for !c.quitting && !c.Closed() && !c.leaving.Load() {
		if !c.peek() {
			if c.service.WantsMore() {
				if c.In.gather() {
					continue
				}
			}
			c.service.Finish()
			if c.service.AwaitMore() {
				continue
			}
			flushed := c.Out.endRound()
			if !flushed || c.quitting {
				return
			}
			if ended := c.In.endPipeline(); ended {
				c.Out.debt.endPipeline()
			}
			c.pollableRounds++
			if c.pollable() {
				c.poll()
				continue
			}
			if ends := c.offerEnd(); ends {
				break
			}
			c.read()
		}
		if c.leaving.Load() {
			break
		}
		c.do()
		c.taken = false
		c.endCommand()
		if c.Out.Mark() >= FlushBytes || !c.Owns(c.Out.Len()) {
			if !c.Out.Flush() {
				return
			}
		}
	}
	c.service.Quit()
	flushed := c.Out.Flush()
	if flushed && c.leaving.Load() {
		c.leave()
	}
	if flushed && c.cut {
		c.refuseDropped()
	}
	if flushed && c.garbled {
		c.In.drain()
	}
}

// do lets the service handle its command.
func (c *Conn) do() {
	if c.mayDetach() {
		c.doDetached()
		return
	}
	c.Out.LockWriter()
	c.Out.TakePushes()
	c.service.Do()
}

// Release frees the memory of a connection after Serve. The caller closes the socket.
func (c *Conn) Release() {
	c.pool.relays.remove(c)
	c.In.ahead.clear()
	c.endCommand()
	c.EndBatch()
	c.Out.SetUnsent(0)
	c.Out.pushes.Close()
	if c.Out.pushes.held { // otherwise all have left
		c.Out.staged.truncate(0)
	}
	c.Out.unlockWriter()
	close(c.released)
}

// Released returns a channel that closes when the last command of the connection has ended.
func (c *Conn) Released() <-chan struct{} { return c.released }

// peek gives the service a command from the arrived bytes, unless it has one. It returns false without any, and never blocks.
func (c *Conn) peek() bool {
	if c.taken {
		return true
	}
	if c.In.reader.Ready() {
		c.read()
	}
	return c.taken
}

// read gives the service the next command.
func (c *Conn) read() {
	args, err := c.In.readCommand()
	if err != nil {
		_, c.garbled = errors.AsType[*resp.ProtocolError](err)
		c.cut = errors.Is(err, errCut)
	}
	c.taken = true
	c.service.Take(args, err)
}

// Quit ends the connection after the replies so far.
func (c *Conn) Quit() { c.quitting = true }

// Quitting reports whether the connection takes no further command.
func (c *Conn) Quitting() bool { return c.quitting }

// HangUp closes the connection on purpose. Any goroutine may call it.
func (c *Conn) HangUp() {
	c.Dismiss()
	c.closeSocket()
}

func (c *Conn) closeSocket() {
	c.closed.Store(true)
	_ = c.socket.Close()
	c.polling.recall() // a poller gets no event for the close
}

// Closed reports whether this member has hung up. Any goroutine may call it.
func (c *Conn) Closed() bool { return c.closed.Load() }

// Gone reports whether either side has closed the connection, even if unread bytes
// remain.
func (c *Conn) Gone() bool { return c.Closed() || c.In.ended.Load() || c.raw.HungUp() }
