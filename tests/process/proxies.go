package process

import (
	"errors"
	"net"
	"sync"
)

// Proxies manages listeners on the loopback interface and their connections. Its methods
// are safe for concurrent use, and the zero value is usable.
type Proxies struct {
	mu        sync.Mutex
	closed    bool
	listeners []net.Listener
	conns     map[net.Conn]bool
	made      uint64 // number of connections
	running   sync.WaitGroup
}

// ErrProxiesClosed reports a call after End.
var ErrProxiesClosed = errors.New("the network is closed")

// Listen opens a port and returns its address. It calls carry for every connection, each in
// its own goroutine.
func (p *Proxies) Listen(carry func(net.Conn)) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return "", ErrProxiesClosed
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	p.listeners = append(p.listeners, l)
	p.running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return // the listener is closed
			}
			p.running.Go(func() { carry(c) })
		}
	})
	return l.Addr().String(), nil
}

// Hold registers a connection, which End then closes, and returns its number.
func (p *Proxies) Hold(c net.Conn) (number uint64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return 0, ErrProxiesClosed
	}
	if p.conns == nil {
		p.conns = make(map[net.Conn]bool)
	}
	p.conns[c] = true
	p.made++
	return p.made, nil
}

// Drop closes a connection and removes its registration.
func (p *Proxies) Drop(c net.Conn) {
	_ = c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}

// End closes all listeners and connections. Wait waits for their goroutines.
func (p *Proxies) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, l := range p.listeners {
		_ = l.Close()
	}
	for c := range p.conns {
		_ = c.Close()
	}
}

// Wait waits until all goroutines have ended.
func (p *Proxies) Wait() { p.running.Wait() }
