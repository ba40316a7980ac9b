// Package memnet is the network of one machine, in memory: TCP on loopback addresses, and unix sockets without
// files. A goroutine that waits for it lets the clock of testing/synctest advance.
//
// The tests of package bubble run on both this network and the kernel's, and so keep them alike.
package memnet

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Latency is the time that bytes travel. Without it, a client that sends one command after the other would
// never wait, and virtual time would stand still.
const Latency = 250 * time.Microsecond

// firstPort is the first of the ports that the network assigns by itself.
const firstPort = 32768

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// Network implements sockets.Network. Its zero value has no listener.
type Network struct {
	mu        sync.Mutex
	listeners []*listener
	assigned  uint16 // number of assigned ports
}

// address has a path for a unix socket, and otherwise a port. An invalid ip stands for all addresses.
type address struct {
	path string
	ip   netip.Addr
	port uint16
}

func (a address) netAddr() net.Addr {
	switch {
	case a.path != "":
		return &net.UnixAddr{Net: "unix", Name: a.path}
	case !a.ip.IsValid():
		return &net.TCPAddr{IP: net.IPv6unspecified, Port: int(a.port)}
	}
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(a.ip, a.port))
}

// covers reports whether a listener on a gets the connections to b.
func (a address) covers(b address) bool {
	wildcard := !a.ip.IsValid() || a.ip.IsUnspecified() && a.ip.Is4() == b.ip.Is4()
	return a.path == b.path && a.port == b.port && (wildcard || a.ip == b.ip)
}

func (a address) foreign() bool { return a.ip.IsValid() && !a.ip.IsUnspecified() && !a.ip.IsLoopback() }

func (a address) failure(op, call string, errno syscall.Errno) error {
	at := a.netAddr()
	return &net.OpError{Op: op, Net: at.Network(), Addr: at, Err: os.NewSyscallError(call, errno)}
}

func parse(network, text string) (address, error) {
	if network == "unix" {
		return address{path: text}, nil
	}
	host, digits, err := net.SplitHostPort(text)
	if err != nil {
		return address{}, err
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return address{}, &net.AddrError{Err: "invalid port", Addr: digits}
	}
	a := address{port: uint16(port)}
	if host != "" {
		a.ip, err = lookup(host)
	}
	if a.ip.IsUnspecified() && network == "tcp" {
		a.ip = netip.Addr{}
	}
	return a, err
}

func lookup(host string) (netip.Addr, error) {
	if host == "localhost" {
		return loopback, nil
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return ip, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return ip.Unmap(), nil
}

// LookupIPAddr knows only the name localhost.
func (*Network) LookupIPAddr(_ context.Context, host string) ([]net.IPAddr, error) {
	ip, err := lookup(host)
	if err != nil {
		return nil, err
	}
	return []net.IPAddr{{IP: ip.AsSlice()}}, nil
}

// assignPort returns the next port. The caller holds mu.
func (n *Network) assignPort() uint16 {
	n.assigned++
	return firstPort | n.assigned
}

// Listen is [net.Listen].
func (n *Network) Listen(network, text string) (net.Listener, error) {
	at, err := parse(network, text)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	if at.foreign() {
		return nil, at.failure("listen", "bind", syscall.EADDRNOTAVAIL)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if at.path == "" && at.port == 0 {
		at.port = n.assignPort()
	}
	if slices.ContainsFunc(n.listeners, func(l *listener) bool { return l.at.covers(at) || at.covers(l.at) }) {
		return nil, at.failure("listen", "bind", syscall.EADDRINUSE)
	}
	l := &listener{network: n, at: at, addr: at.netAddr(), changed: sync.NewCond(&n.mu)}
	n.listeners = append(n.listeners, l)
	return l, nil
}

// Dial is [net.Dialer.DialContext]. Of the dialer's options, only the local IP address has an effect.
func (n *Network) Dial(ctx context.Context, d *net.Dialer, network, text string) (net.Conn, error) {
	select {
	case <-time.After(Latency):
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Net: network, Err: ctx.Err()}
	}
	to, err := parse(network, text)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	if to.foreign() {
		return nil, to.failure("dial", "connect", syscall.ENETUNREACH)
	}
	if to.path == "" && !to.ip.IsValid() {
		to.ip = loopback
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.listeners {
		if l.at.covers(to) {
			near, far := connect(n.assignSource(d, to).netAddr(), to.netAddr())
			l.backlog = append(l.backlog, far)
			l.changed.Signal()
			return near, nil
		}
	}
	if to.path != "" {
		return nil, to.failure("dial", "connect", syscall.ENOENT)
	}
	return nil, to.failure("dial", "connect", syscall.ECONNREFUSED)
}

// assignSource returns the local address of a new connection. The caller holds mu.
func (n *Network) assignSource(d *net.Dialer, to address) address {
	if to.path != "" {
		return address{path: "@"}
	}
	from := address{ip: loopback, port: n.assignPort()}
	if to.ip.Is6() {
		from.ip = netip.IPv6Loopback()
	}
	if chosen, ok := d.LocalAddr.(*net.TCPAddr); ok {
		from.ip = chosen.AddrPort().Addr().Unmap()
	}
	return from
}

// Rename is [os.Rename] for the path of a unix socket.
func (n *Network) Rename(from, to string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.listeners, func(l *listener) bool { return l.at.path == from })
	if i < 0 {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: syscall.ENOENT}
	}
	moved := n.listeners[i]
	n.listeners = slices.DeleteFunc(n.listeners, func(l *listener) bool { return l.at.path == to })
	moved.at.path = to
	return nil
}

type listener struct {
	network *Network
	addr    net.Addr
	changed *sync.Cond

	// Protected by network.mu.
	at      address
	backlog []*conn
	closed  bool
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	for len(l.backlog) == 0 && !l.closed {
		l.changed.Wait()
	}
	if l.closed {
		return nil, &net.OpError{Op: "accept", Net: l.addr.Network(), Addr: l.addr, Err: net.ErrClosed}
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	n := l.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	l.closed = true
	n.listeners = slices.DeleteFunc(n.listeners, func(other *listener) bool { return other == l })
	for _, c := range l.backlog {
		_ = c.Close()
	}
	l.changed.Broadcast()
	return nil
}
