package lobby

import (
	"container/list"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// turnBytes limits the input of one turn. The first message of TLS fits.
	turnBytes = 2 << 10
	// turnTime ends the turn of a goroutine that blocks outside Read.
	turnTime = 10 * time.Millisecond
)

// Conn is a socket that began without a login.
//
// Unauthenticated connections take turns: a turn begins when Read returns bytes, and ends at the next Read. Go
// has no priorities, so thousands of runnable goroutines would delay heartbeats by seconds.
type Conn struct {
	net.Conn
	lobby   *Lobby
	host    *host
	arrival uint64

	spoke    atomic.Bool
	admitted atomic.Bool
	turn     atomic.Pointer[time.Timer] // ends the latest turn
	closing  sync.Once
	closed   chan struct{}

	// Guarded by Lobby.mu.
	place *list.Element // nil outside the lobby
	cost  int64
}

// Read reads from the socket. Without a login it then waits for its turn.
func (c *Conn) Read(b []byte) (int, error) {
	if c.admitted.Load() {
		return c.Conn.Read(b)
	}
	c.EndTurn()
	n, err := c.Conn.Read(b[:min(len(b), turnBytes)])
	if n == 0 {
		return 0, err
	}
	cost := n * byteCost
	if !c.spoke.Swap(true) {
		// Begun logins go first. Otherwise a burst would displace each one before its end.
		if !c.take(c.host.beginning) {
			return 0, net.ErrClosed
		}
		defer func() { <-c.host.beginning }()
		cost += speakingCost
	}
	c.Charge(cost)
	if !c.awaitTurn() {
		return 0, net.ErrClosed
	}
	return n, err
}

// awaitTurn returns false if the connection closes first. Each host has one place in the line.
func (c *Conn) awaitTurn() bool {
	if !c.take(c.host.asking) {
		return false
	}
	defer func() { <-c.host.asking }()
	if !c.take(c.lobby.turns) {
		return false
	}
	c.turn.Store(time.AfterFunc(turnTime, func() { <-c.lobby.turns }))
	return true
}

func (c *Conn) take(semaphore chan<- struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	case <-c.closed:
		return false
	}
}

// EndTurn lets the next connection compute at once. Call it before a long wait.
func (c *Conn) EndTurn() {
	timer := c.turn.Swap(nil)
	if timer == nil {
		return
	}
	if timer.Stop() {
		<-c.lobby.turns
	}
}

// Admit lifts all bounds from a connection that has proved its rights.
func (c *Conn) Admit() {
	c.admitted.Store(true)
	c.leave()
}

func (c *Conn) leave() {
	c.EndTurn()
	c.lobby.mu.Lock()
	defer c.lobby.mu.Unlock()
	c.lobby.remove(c)
}

// Close closes the socket, and ends a wait for a turn.
func (c *Conn) Close() error {
	c.closing.Do(func() { close(c.closed) })
	c.leave()
	return c.Conn.Close()
}

// Closed returns a channel that Close closes. A displaced connection must stop waiting, because
// its memory no longer counts.
func (c *Conn) Closed() <-chan struct{} { return c.closed }

// SyscallConn implements [syscall.Conn].
func (c *Conn) SyscallConn() (syscall.RawConn, error) { return c.Conn.(syscall.Conn).SyscallConn() }
