package conn

import (
	"cmp"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/push"
	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
	"diskv/internal/sys/vfs"
	"diskv/server/config"
	"diskv/server/internal/limits"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/lobby"
	"diskv/server/node"
	"diskv/server/transport"
)

const (
	// Crowd is the number of connections accepted above the limit.
	Crowd = sizing.Crowd
	// stopTimeout limits the time in which a client can read its last replies when the node stops.
	stopTimeout = time.Second
)

// Loop is the event loop, to which pollers pass batches. [node.Node] describes the methods.
type Loop interface {
	Run(...node.Input) bool
	Post(...node.Input) bool
	AfterRound(task func()) bool
	Uptime() time.Duration
	Logger() *slog.Logger
	MinFreeDisk() int64
}

// Memory is what the data leaves free. Package reserve describes the methods.
type Memory interface {
	Spare() int64
	Pressed() bool
}

// Env is all that connections know of their member.
type Env struct {
	Loop     Loop
	Options  *config.Options
	Settings *settings.Values
	Reader   resp.Options // the limits of a command
	Memory   Memory

	Traffic     *stats.Traffic
	Sockets     *atomic.Int64 // open ones
	Unsent      *atomic.Int64 // bytes of replies that clients have not read
	SlowClients *atomic.Int64 // connections that were closed to free such memory
}

// Pool holds the connections of one member. Any goroutine may use it.
type Pool struct {
	Env
	pollers pollers
	lobby   *lobby.Lobby
	opened  atomic.Uint64

	dismissed dismissals
	relays    relays

	replies    Account      // counts Unsent
	batches    atomic.Int64 // the shares of large batches; see batches.go
	ownBatch   atomic.Int64 // the bytes of a batch that need no share
	owed       atomic.Int64 // the part of Unsent of the clients with a debt; see owed.go
	stuck      atomic.Int64 // the part of owed of stalled clients, at the last sweep
	partial    partialCommands
	gate       gate // of complete large writes
	admission  gate // of the tickets
	spool      spool
	pushed     *push.Memory
	congested  atomic.Bool
	congestion chan struct{} // announces a change of congested; capacity 1
	timing     bool          // the [timeouts] of some client count; used by Sweep

	mu       sync.Mutex
	conns    map[net.Conn]*Conn // nil before the first command
	serving  sync.WaitGroup
	stopping atomic.Bool // set before the deadlines of all connections
	closed   chan struct{}
}

// Accounts opens an account of memory that gets at least some bytes.
type Accounts func(used func() int64, least int64) Account

// Account has the changing limits of one kind of memory; see package reserve.
type Account interface {
	Limit() int64
	Most() int64
}

// leastUnsent is the limit for unsent replies in a full member, in bytes.
const leastUnsent = 8 << 20

// NewPool returns a pool without connections.
func NewPool(env Env, open Accounts) (*Pool, error) {
	p := &Pool{Env: env, conns: make(map[net.Conn]*Conn), congestion: make(chan struct{}, 1), closed: make(chan struct{})}
	o := env.Options
	values := 4 * int64(o.ValueLimit(release.First))
	p.lobby = lobby.New(max(o.MaxMemoryBytes/lobbyShare, minLobbyMemory))
	p.replies = open(env.Unsent.Load, min(leastUnsent, o.MaxMemoryBytes/8))
	p.divideBatches()
	open(p.batches.Load, 0) // the other accounts must leave them their memory
	p.spool = spool{fs: cmp.Or(o.FS, vfs.OS), dir: o.Dir, minFree: env.Loop.MinFreeDisk}
	usualPartial := values + 4*limits.CommandOverhead
	leastPartial, leastPushed := usualPartial, values
	if o.MaxMemoryBytes >= sizing.LeastHeld { // it must hold its limit, and a single command or message passes anyway
		leastPartial, leastPushed = min(leastPartial, o.MaxMemoryBytes/12), min(leastPushed, o.MaxMemoryBytes/8)
	}
	p.gate = newGate(o.MaxMemoryBytes)
	p.admission = newGate(o.MaxMemoryBytes)
	open(func() int64 { return max(p.gate.copies(), p.admission.copies()) }, 0) // a write may be behind both
	p.partial.split = splitBytes(o.MaxMemoryBytes)
	p.partial.open(open, leastPartial, usualPartial)
	p.pushed = push.NewMemory(open(func() int64 { return p.pushed.Bytes() }, leastPushed).Limit)
	for range pollerCount() {
		next, err := newPoller(env.Loop)
		if err != nil {
			p.Close()
			return nil, err
		}
		p.pollers = append(p.pollers, next)
	}
	return p, nil
}

// Accept gives a new socket a place, and a goroutine that runs serve. It closes the socket if there are too
// many, or if the pool is stopping. A socket that needs a login begins in the lobby.
func (p *Pool) Accept(socket net.Conn, needsLogin bool, serve func(net.Conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.makeRoom()
	if p.stopping.Load() || int64(len(p.conns)) >= p.Settings.MaxClients.Load()+Crowd {
		_ = socket.Close()
		return
	}
	if needsLogin {
		socket = p.lobby.Enter(socket)
	}
	p.conns[socket] = nil
	p.Sockets.Add(1)
	p.divideBatches()
	p.serving.Go(func() {
		serve(socket)
		p.mu.Lock()
		defer p.mu.Unlock()
		p.dropSocket(socket)
	})
}

// register puts a connection at the place of its socket. One that has been displaced meanwhile quits.
func (p *Pool) register(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	socket := transport.Socket(c.socket)
	if _, open := p.conns[socket]; open {
		p.conns[socket] = c
	} else {
		c.Quit()
	}
}

// dropSocket frees the place of a socket, if it still has one. The caller holds mu.
func (p *Pool) dropSocket(socket net.Conn) {
	delete(p.conns, socket)
	p.Sockets.Store(int64(len(p.conns)))
	p.divideBatches()
}

// all returns the served clients, the oldest first.
func (p *Pool) all() []*Conn {
	p.mu.Lock()
	all := slices.Collect(maps.Values(p.conns))
	p.mu.Unlock()
	all = slices.DeleteFunc(all, func(c *Conn) bool { return c == nil })
	slices.SortFunc(all, func(a, b *Conn) int { return cmp.Compare(a.number, b.number) })
	return all
}

// EndRound passes the finished batches to their pollers. The event loop calls it.
func (p *Pool) EndRound() {
	for _, each := range p.pollers {
		each.endRound()
	}
}

// Go runs a task of a connection on a goroutine, for which Wait and Close wait.
func (p *Pool) Go(task func()) { p.serving.Go(task) }

// Stop stops reading commands.
func (p *Pool) Stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopping.Store(true)
	for conn, c := range p.conns {
		_ = conn.SetReadDeadline(time.Now())
		_ = conn.SetWriteDeadline(time.Now().Add(stopTimeout))
		if c != nil {
			c.polling.recall()
		}
	}
}

// Stopping reports whether Stop has been called.
func (p *Pool) Stopping() bool { return p.stopping.Load() }

// Wait waits until all connections have ended.
func (p *Pool) Wait() { p.serving.Wait() }

// Close sends the finished replies, and ends every connection. The event loop must not be running.
func (p *Pool) Close() {
	p.Stop()
	for _, each := range p.pollers {
		each.close()
	}
	close(p.closed)
	p.Wait()
}

// Closed returns a channel that Close closes.
func (p *Pool) Closed() <-chan struct{} { return p.closed }
