package redis

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"diskv/internal/host"
	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/internal/tracking"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/internal/admin"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/replicas"
	"diskv/server/monitor"
	"diskv/server/node"
	"diskv/server/transport"
)

// client serves one connection of a RESP client.
type client struct {
	server *Server
	conn   net.Conn
	raw    host.Socket
	id     uint64

	table    *commandTable // the commands of its port
	sentinel bool          // the port is that of --sentinel-listen
	seated   bool          // see visitors.seat
	native   bool          // has sent a command of diskv; see movedAddress
	unwatch  func()        // ends MONITOR at the other members; nil: none

	input   input
	reader  *resp.CommandReader
	next    command // read, but not yet handled; zero: none
	out     []byte  // unsent replies
	quit    bool
	garbled bool // the client has broken the protocol
	mute    mute
	state   clientState
	login   login

	scratch kv.Scratch

	polling  *polling
	ordinary int // rounds since the last one that a poller could not have served

	batch      batch
	submit     node.Input // submits batch
	forwarded  bool       // another member forwards the client's commands
	groupScope bool       // the client asks every group itself, whatever keyspace-scope is
	halt       halt
	refusing   bool       // see refuseWrite
	wrote      paxos.Slot // slot of the latest write that was executed here
	wroteAway  bool       // another member has executed writes of this connection

	nextWait     forwardedWait
	tx           transaction
	executing    bool       // EXEC is assembling its reply
	asking       bool       // the current reply is not for the client, or not in its final form
	migrating    bool       // the current commands are steps of MIGRATE
	purpose      kv.Purpose // see setPurpose
	tracker      *tracking.Tracker
	pushes       pushQueue
	broker       *pubsub.Broker
	subs         pubsub.Subscriber
	resubscribed bool // see announceSubscriptions
	backup       admin.Backup
	wishes       replicas.Wishes
	replica      *replicas.Link // nil before SYNC or PSYNC

	// Read by other goroutines.
	since             time.Time
	addr, laddr       string
	fd                int
	editing           atomic.Bool                  // the client awaits the reply to its edit of the users
	blocking          atomic.Pointer[blockingCall] // nil unless the client waits for keys
	shown             atomic.Pointer[clientState]
	unconfirmed       atomic.Pointer[unconfirmedLogin]     // nil unless the login awaits its confirmation
	last              atomic.Pointer[monitor.CommandStats] // of the last command; nil: none, or an unknown one
	heard             atomic.Int64                         // latest read, in ns since since
	bytesIn, bytesOut atomic.Int64
	answered          atomic.Int64 // commands
	slowInside        atomic.Int64 // uptime at the last slow command inside a transaction or script
	resuming          atomic.Bool  // a pause has delayed the present command, which has neither ended nor blocked yet
	closed            atomic.Bool  // by this member
	unsent            atomic.Int64 // bytes of replies; see setUnsent
	writing           atomic.Int64 // uptime in ns at the start of a write that waits for the client; 0: none
}

// newClient returns the client of a socket. first holds the bytes that were already read.
func newClient(srv *Server, conn net.Conn, first []byte) *client {
	number := srv.nextID.Add(1)
	c := &client{server: srv, broker: srv.broker, conn: conn, id: srv.clientID(number), table: srv.commands, since: time.Now()}
	c.raw = host.SocketOf(transport.Socket(conn))
	_ = c.raw.Control(func(fd uintptr) { c.fd = int(fd) })
	c.addr, c.laddr = addresses(conn)
	c.show()
	c.input.client, c.subs.Receiver = c, c
	c.pushes.Memory, c.pushes.Owner = srv.pushed, c
	least := srv.limits.At(release.First).Reader()
	c.reader = resp.NewCommandReader(&c.input, resp.Options{
		MaxBulk: least.Bulk, MaxCommand: least.Command, MaxArgs: least.Args,
		Raised: func() resp.Limits { return srv.limits.Now().Reader() },
	})
	_ = c.reader.Fill(bytes.NewReader(first))
	c.countRead(len(first))
	c.polling = newPolling(c, srv.pollers.of(number))
	c.batch.client, c.batch.done = c, make(chan struct{}, 1)
	c.submit = c.batch.submit
	return c
}

// pollAfter is the number of ordinary rounds after which a poller takes a client. A round
// ends when all arrived commands have their replies.
const pollAfter = 2

// serve answers commands until the client disconnects, breaks the protocol, or the node
// stops.
func (c *client) serve() {
	defer c.release()
	defer c.unseat()
	defer c.endPushes()
	defer c.backup.End()
	defer c.setUnsent(0)
	defer c.input.close()
	defer c.serveReplica()
	for !c.quit {
		if !c.peek() {
			if c.gather() {
				continue
			}
			c.finishBatch()
			if c.awaitPipeline() {
				continue
			}
			if !c.flush() || c.quit {
				return
			}
			if c.ordinary++; c.ordinary > pollAfter && c.pollable() {
				c.input.release()
				c.hold()
				c.polling.handOver()
				if c.ordinary = 0; c.batch.polled {
					c.finishBatch()
				}
				continue
			}
			c.read()
		}
		c.hold()
		c.takePushes()
		if c.input.large() {
			c.handleLarge(&c.next)
		} else {
			c.handle(&c.next)
		}
		c.next = command{}
		if c.resuming.Load() {
			c.resuming.Store(false)
		}
		if len(c.out) >= flushBytes && !c.flush() {
			return
		}
	}
	c.endPushes() // before the client sees the reply to QUIT
	if c.flush() && c.garbled {
		c.input.drain()
	}
}

// endPushes ends all messages to a client that leaves.
func (c *client) endPushes() {
	c.pushes.Close()
	c.setMonitor(false)
	c.untrack()
	c.unsubscribeAll()
}

// pollable reports whether a poller can serve the client in its present state.
func (c *client) pollable() bool {
	return c.login.user != nil && !c.reader.Partial() && len(c.input.ahead) == 0 && !c.server.monitors.Any() &&
		c.tx.bytes == 0 && !c.tx.open && c.tracker == nil && !c.subscribed() && c.mute == muteNothing && c.halt.refusal == "" &&
		!c.polling.recalled.Load()
}

// peek reports whether next holds a command. It takes one from the arrived bytes if
// necessary, and never blocks.
func (c *client) peek() bool {
	if c.next.Args == nil && c.next.err == nil {
		if !c.reader.Ready() {
			return false
		}
		c.read()
	}
	return true
}

// read puts the next command into next.
func (c *client) read() {
	args, err := c.reader.ReadCommand()
	if c.next.err = err; err == nil {
		c.resolve(&c.next, args)
		c.hideRemoved(&c.next)
		c.native = c.native || isNative(c.next.Named)
		c.next.req.native = c.native
	}
	c.input.complete(&c.next)
}

// handle answers the input of the client, or adds it to the batch.
func (c *client) handle(cmd *command) {
	c.showCommand(cmd)
	switch {
	case cmd.err != nil:
		c.quit = !c.refuse(cmd.err) || c.quit
	case cmd.Named == nil && isHTTP(cmd.Args):
		c.finishBatch()
		c.fail("ERR this port speaks the Redis protocol and not HTTP: the status page and /metrics are at the address of --http")
		c.quit = true
	case !c.awaitUnpause(cmd):
	case c.mute == muteNothing:
		c.command(cmd)
	default:
		c.silently(cmd)
	}
}

// command answers one command, or adds it to the transaction or to the batch.
func (c *client) command(cmd *command) {
	c.authorize(cmd)
	switch {
	case c.onlyListens() && cmd.refusal == "" && cmd.Spec.Flags&kv.WhileSubscribed == 0:
		c.reject(&cmd.req, errOnlyListens(cmd))
	case c.queues(cmd):
		c.queue(cmd)
	case cmd.handler != nil:
		c.ordinary = 0
		c.finishBatch() // replies keep the order of the commands
		c.answer(cmd)
		c.trace(cmd)
		c.show()
		c.updateRights() // an edit of the users may have missed a new login or subscription
	default:
		c.trace(cmd)
		if c.waits(cmd) {
			c.block(&cmd.req)
		} else {
			c.encodeLarge(cmd)
			c.execute(cmd)
		}
		c.nextWait = forwardedWait{}
	}
	if m := &c.state.tracking; m.caching && !c.tx.open && cmd.Named != clientSpec {
		m.caching = false // it applied to this command only
	}
}

// isHTTP reports whether a command is a line of an HTTP request. The server then stops
// reading the connection. Otherwise a web page could make a visitor's browser send
// commands in the request body.
func isHTTP(args [][]byte) bool {
	return bytes.EqualFold(args[0], []byte("POST")) || bytes.EqualFold(args[0], []byte("Host:"))
}

// silently runs a command that gets no reply, unless it turns replies on.
func (c *client) silently(cmd *command) {
	c.finishBatch()
	before := len(c.out)
	if c.mute == muteNext {
		c.mute = muteThis
	}
	c.command(cmd)
	c.finishBatch()
	if c.mute != muteNothing {
		c.unreply(before)
	}
}

// unreply truncates the replies to the length before. A client that has turned
// replies off does not expect them.
func (c *client) unreply(before int) {
	c.out = c.out[:min(before, len(c.out))]
	c.setUnsent(0) // a blocked client flushes nothing while its replies are off
	if c.mute == muteThis {
		c.mute = muteNothing
	}
}

// refuse answers input that is not a valid command. It reports whether the connection
// can continue.
func (c *client) refuse(err error) bool {
	c.finishBatch()
	var limit *resp.LimitError
	var protocol *resp.ProtocolError
	switch {
	case errors.As(err, &limit):
		c.tx.failed = c.tx.open
		before := len(c.out)
		c.fail(c.server.limits.TooLarge(limit))
		if c.mute != muteNothing {
			c.mute = max(c.mute, muteThis)
			c.unreply(before)
		}
		return true
	case errors.As(err, &protocol):
		c.fail("ERR " + protocol.Error())
		c.garbled = true
	case errors.Is(err, os.ErrDeadlineExceeded) && !c.server.stopping.Load():
		c.fail(fmt.Sprintf("ERR Protocol error: half a command and then nothing for %v", c.server.opts.CommandTimeout))
	case errors.Is(err, errQueryBuffer):
		c.server.traffic.OversizedInputs.Add(1)
		c.fail("ERR " + errQueryBuffer.Error())
	case errors.Is(err, errEvicted):
		c.fail("TRYAGAIN " + errEvicted.Error())
	}
	return false
}
