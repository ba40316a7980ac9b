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
	"diskv/internal/state/sizing"
	"diskv/internal/sys/vfs"
	"diskv/server/config"
	"diskv/server/internal/mempool"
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

// Env is all that connections know of their member.
type Env struct {
	Loop     Loop
	Options  *config.Options
	Settings *settings.Values
	Reader   resp.Options // the limits of a command
	Memory   *mempool.Pool
	Lobby    *lobby.Lobby // has the connections without a login

	Traffic     *stats.Traffic
	Sockets     *atomic.Int64 // open ones
	Unsent      *atomic.Int64 // bytes of replies that clients have not read
	SlowClients *atomic.Int64 // connections that were closed to free such memory
}

// Pool holds the connections of one member. Any goroutine may use it.
type Pool struct {
	Env
	pollers pollers
	opened  atomic.Uint64

	dismissed   dismissals
	relays      relays
	toldReplica atomic.Bool // some connection was told so since the last [Pool.CloseToldReplica]

	own        atomic.Int64 // the bytes that each connection owns; see charge.go
	owed       atomic.Int64 // the part of Unsent of the clients with a debt; see owed.go
	stuck      atomic.Int64 // the part of owed of stalled clients, at the last sweep
	spool      spool
	pushed     *push.Memory
	congested  atomic.Bool
	congestion chan struct{}                 // announces a change of congested; capacity 1
	nextLook   atomic.Pointer[chan struct{}] // see Outage
	outage     chan struct{}                 // asks the sweeper for markWaiting; capacity 1
	markAt     time.Duration                 // uptime of the next such request; used by the event loop
	timing     bool                          // the [timeouts] of some client count; used by Sweep

	mu       sync.Mutex
	conns    map[net.Conn]*Conn // nil before the first command
	serving  sync.WaitGroup
	stopping atomic.Bool // set before the deadlines of all connections
	closed   chan struct{}
}

// NewPool returns a pool without connections.
func NewPool(env Env) (*Pool, error) {
	p := &Pool{Env: env, conns: make(map[net.Conn]*Conn), congestion: make(chan struct{}, 1), outage: make(chan struct{}, 1), closed: make(chan struct{})}
	p.nextLook.Store(new(make(chan struct{})))
	p.divideOwn()
	p.spool = spool{fs: cmp.Or(env.Options.FS, vfs.OS), dir: env.Options.Dir, minFree: env.Loop.MinFreeDisk}
	p.pushed = push.NewMemory(func() int64 { return p.Memory.Limit(mempool.Messages) })
	p.Memory.Watch(mempool.Messages, p.pushed.Bytes)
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
		socket = p.Lobby.Enter(socket)
	}
	p.conns[socket] = nil
	p.countSockets()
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
	p.countSockets()
}

// countSockets follows a change of conns. The caller holds mu.
func (p *Pool) countSockets() {
	open := int64(len(p.conns))
	p.Memory.Add(mempool.Connections, (open-p.Sockets.Swap(open))*mempool.ConnectionBytes)
	p.divideOwn()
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
