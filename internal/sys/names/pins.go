package names

import (
	"net"
	"net/netip"
	"slices"
	"sync"
)

// pins holds the addresses at which members have proved to be. DNS caches may name the previous IP address of a
// restarted member for half a minute, and by then another member may have it. So a pin overrules DNS.
type pins struct {
	mu      sync.Mutex
	held    map[string][]*netip.AddrPort // by "host:port", the newest last; only tests have several members in a process
	tracked map[net.Conn]string          // the "host:port" that each connection was dialled for
}

// Pin sends all dials of address, a "host:port", to at until the call of release. It closes the tracked
// connections that lead to another machine.
func (c *Cache) Pin(address string, at netip.AddrPort) (release func()) {
	known := c.known(address)
	p := &c.pins
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held[address] = append(p.held[address], &at)
	for conn, dialled := range p.tracked {
		if dialled == address {
			closeUnlessAt(conn, at, known)
		}
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.held[address] = slices.DeleteFunc(p.held[address], func(other *netip.AddrPort) bool { return other == &at })
		if len(p.held[address]) == 0 {
			delete(p.held, address)
		}
	}
}

// Track closes a connection from [Cache.Dial] as soon as its address is pinned elsewhere, until the call of
// untrack. A machine that is gone closes nothing itself.
func (c *Cache) Track(address string, conn net.Conn) (untrack func()) {
	known := c.known(address)
	p := &c.pins
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tracked[conn] = address
	if held := p.held[address]; len(held) > 0 {
		closeUnlessAt(conn, *held[len(held)-1], known)
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.tracked, conn)
	}
}

// target returns the newest pin of an address, or the address itself.
func (p *pins) target(address string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if held := p.held[address]; len(held) > 0 {
		return held[len(held)-1].String()
	}
	return address
}

// known returns the last addresses of the host in a "host:port".
func (c *Cache) known(address string) (all []netip.Addr) {
	name, _, _ := net.SplitHostPort(address)
	c.mu.Lock()
	defer c.mu.Unlock()
	if h := c.hosts[name]; h != nil {
		for _, a := range h.addrs {
			ip, _ := netip.AddrFromSlice(a.IP)
			all = append(all, ip.Unmap().WithZone(a.Zone))
		}
	}
	return all
}

// closeUnlessAt closes a connection to another machine than at. The known addresses of one name count as one machine,
// such as its IPv4 and its IPv6 address.
func closeUnlessAt(conn net.Conn, at netip.AddrPort, known []netip.Addr) {
	reached := Endpoint(conn.RemoteAddr())
	sameMachine := slices.Contains(known, at.Addr()) && slices.Contains(known, reached.Addr())
	if reached != at && !sameMachine {
		_ = conn.Close()
	}
}

// Endpoint returns the IP address and the port of a TCP socket, and the zero value for any other.
func Endpoint(a net.Addr) netip.AddrPort {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	at := tcp.AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}
