// Package lobby bounds the memory and the processor time of unauthenticated connections, which have
// proved neither a password nor the cluster secret.
//
// Both bounds are fair between hosts. So a flood from some hosts cannot keep the clients and
// members of other hosts from logging in.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package lobby

import (
	"cmp"
	"container/list"
	"net"
	"net/netip"
	"runtime"
	"sync"

	"diskv/internal/ordered"
)

// Estimates of a connection's memory, in bytes.
const (
	silentCost   = 8 << 10  // a socket and a goroutine
	speakingCost = 48 << 10 // more after the first byte: buffers, and the state of TLS
	byteCost     = 4        // for each received byte, because growing buffers copy it
	maxCost      = 1 << 20  // above it, a connection is closed
)

// Lobby holds the connections of one listener. Any goroutine may use it.
//
// Invariants: each host has a connection and is in ranking; cost is the sum of all their costs.
type Lobby struct {
	memory int64
	turns  chan struct{} // an element for each connection that may compute

	mu       sync.Mutex
	hosts    map[netip.Addr]*host
	ranking  ordered.Tree[*host] // the next host to lose a connection first
	count    int
	cost     int64
	arrivals uint64
}

// host has the connections with one remote address.
type host struct {
	addr      netip.Addr
	conns     list.List     // the oldest first
	asking    chan struct{} // has an element while one of them waits at Lobby.turns
	beginning chan struct{} // has an element while one of them waits for its first turn
}

func (h *host) oldest() *Conn { return h.conns.Front().Value.(*Conn) }

// New returns a lobby whose connections take about this many bytes at most. With 0 the caller
// bounds their memory.
func New(memory int64) *Lobby {
	return &Lobby{
		memory: memory, turns: make(chan struct{}, max(runtime.GOMAXPROCS(0)/2, 1)),
		hosts: make(map[netip.Addr]*host),
		ranking: ordered.New(8, func(a, b *host) bool {
			return cmp.Or(b.conns.Len()-a.conns.Len(), cmp.Compare(a.oldest().arrival, b.oldest().arrival)) < 0
		}),
	}
}

// Enter adds a new socket. The result replaces the socket.
func (l *Lobby) Enter(socket net.Conn) *Conn {
	remote, _ := socket.RemoteAddr().(*net.TCPAddr)
	addr := remote.AddrPort().Addr() // zero for all unix sockets
	c := &Conn{Conn: socket, lobby: l, closed: make(chan struct{})}
	l.mu.Lock()
	c.host = l.hosts[addr]
	if c.host != nil {
		ordered.Of(l.ranking).Delete(c.host)
	} else {
		c.host = &host{addr: addr, asking: make(chan struct{}, 1), beginning: make(chan struct{}, 1)}
		l.hosts[addr] = c.host
	}
	l.count++
	l.arrivals++
	c.arrival, c.place = l.arrivals, c.host.conns.PushBack(c)
	ordered.Of(l.ranking).ReplaceOrInsert(c.host)
	l.mu.Unlock()
	c.Charge(silentCost)
	return c
}

// remove takes a connection out of the lobby, if it is still there. The caller holds mu.
func (l *Lobby) remove(c *Conn) {
	if c.place == nil {
		return
	}
	ordered.Of(l.ranking).Delete(c.host)
	c.host.conns.Remove(c.place)
	if c.host.conns.Len() > 0 {
		ordered.Of(l.ranking).ReplaceOrInsert(c.host)
	} else {
		delete(l.hosts, c.host.addr)
	}
	c.place = nil
	l.count = l.count - 1
	l.cost = l.cost - c.cost
}

// Displace closes and returns one connection if there are more than keep. It chooses the oldest
// one of the host with the most.
func (l *Lobby) Displace(keep int) *Conn {
	return l.displaceIf(func() bool { return l.count > keep })
}

func (l *Lobby) displaceIf(full func() bool) (c *Conn) {
	l.mu.Lock()
	if h, ok := ordered.Of(l.ranking).Min(); ok && full() {
		c = h.oldest()
		l.remove(c)
	}
	l.mu.Unlock()
	if c != nil {
		_ = c.Close()
	}
	return c
}

// Charge adds bytes to the cost of a connection, and displaces connections until the rest fits.
// A cost never falls, because sent bytes may stay in the kernel.
func (c *Conn) Charge(bytes int) {
	l := c.lobby
	if l.memory == 0 {
		return
	}
	l.mu.Lock()
	if c.place != nil {
		c.cost += int64(bytes)
		l.cost += int64(bytes)
	}
	greedy := c.cost > maxCost
	l.mu.Unlock()
	if greedy {
		_ = c.Close()
	}
	for l.displaceIf(func() bool { return l.cost > l.memory }) != nil {
	}
}

// Listen returns a listener with at most this many connections, which all stay in a lobby.
func Listen(sockets net.Listener, most int) net.Listener { return &listener{sockets, New(0), most} }

type listener struct {
	net.Listener
	lobby *Lobby
	most  int
}

func (l *listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.lobby.Displace(l.most - 1)
	return l.lobby.Enter(socket), nil
}
