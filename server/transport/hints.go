package transport

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"

	"diskv/internal/sys/names"
)

// A restarted member may have a new IP address, while DNS caches keep the old one for half a minute. But it can dial
// the others. So each accepted connection gives hints, which are IP addresses to try beside a name:
//
//   - Its source address.
//   - The dialler's own address, which differs from the source behind NAT or a proxy.
//   - The addresses at which the dialler is connected to the others. Two restarted members find each other that way.
//
// A hint lasts as long as its connection, and proves nothing: see [search]. Only a group with a secret uses hints,
// because otherwise anyone could give them.
//
// These still wait for DNS: the other groups of a sharded cluster, clients, and a member behind NAT
// if no hint can be dialled. Without TLS, an acceptor behind destination NAT refuses the proof for a hint.

// addressTable has an IP address for each index, or the zero value. It is the body of a frame of kindAddresses:
//
//	16*i  16  IPv6 or IPv4-mapped address of member i; zero if unknown
type addressTable [MaxPlaces]netip.Addr

const (
	ipSize           = 16                 // on the wire
	addressTableSize = MaxPlaces * ipSize // on the wire
)

func (a addressTable) frame() []byte {
	var body []byte
	for _, ip := range a {
		raw := ip.As16()
		body = append(body, raw[:]...)
	}
	return appendFrame(nil, kindAddresses, true, body)
}

// readAddresses reads the body of a frame of kindAddresses.
func (p *payloads) readAddresses(h frameHead) (table addressTable, _ error) {
	if h.length != addressTableSize || !h.last {
		return table, fmt.Errorf("addresses of %d bytes, or in parts; expected %d in one frame: %w", h.length, addressTableSize, errProtocol)
	}
	var body [addressTableSize]byte
	if _, err := io.ReadFull(p.in, body[:]); err != nil {
		return table, err
	}
	if frameSum(p.head[:], body[:]) != h.sum {
		return table, fmt.Errorf("addresses: %w", errChecksum)
	}
	for i := range table {
		if ip := netip.AddrFrom16([ipSize]byte(body[i*ipSize:])); ip != netip.IPv6Unspecified() {
			table[i] = ip.Unmap()
		}
	}
	return table, nil
}

// hasSecret reports whether each accepted connection comes from a member.
func (t *Transport) hasSecret() bool { return t.o.Credentials.Secret != "" }

// usesHints reports whether the member at an address may be found at another IP address than DNS says.
func (t *Transport) usesHints(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	_, notIP := netip.ParseAddr(host)
	return t.hasSecret() && host != "" && notIP != nil && !strings.HasPrefix(address, "unix:")
}

// hints returns each "ip:port" at which the peer may be.
func (p *peer) hints() []string {
	_, port, _ := net.SplitHostPort(p.address)
	var targets []string
	add := func(ip netip.Addr) {
		if target := net.JoinHostPort(ip.String(), port); ip.IsValid() && !slices.Contains(targets, target) {
			targets = append(targets, target)
		}
	}
	p.t.mu.Lock()
	defer p.t.mu.Unlock()
	for _, r := range p.t.receivers {
		if r == nil {
			continue
		}
		if r.from == p.index {
			add(names.Endpoint(r.conn.RemoteAddr()).Addr())
		}
		add(r.addresses[p.index])
	}
	return targets
}

// learn stores the addresses that the peer has sent, and wakes the diallers that have a new hint.
func (r *receiver) learn(table addressTable) {
	r.t.mu.Lock()
	before := r.addresses
	r.addresses = table
	r.t.mu.Unlock()
	for i, ip := range table {
		if ip.IsValid() && ip != before[i] && r.t.hasSecret() {
			notify(r.t.traffic[i].kick)
			notify(r.t.traffic[i].news)
		}
	}
}

// publish passes on where a connection has found the peer, until the call of withdraw: to the other members,
// and to all else that dials the peer in this process, such as forwarding and Pub/Sub.
func (p *peer) publish(conn net.Conn) (withdraw func()) {
	at := names.Endpoint(conn.RemoteAddr())
	if !p.t.usesHints(p.address) || !at.IsValid() {
		return func() {}
	}
	release := names.Shared().Pin(p.address, at)
	p.setFound(at.Addr())
	return func() {
		release()
		p.setFound(netip.Addr{})
	}
}

func (p *peer) setFound(ip netip.Addr) {
	p.t.mu.Lock()
	p.found = ip
	p.t.mu.Unlock()
	for i := range p.t.traffic {
		notify(p.t.traffic[i].news)
	}
}

// addresses returns the table to send on a connection.
func (t *Transport) addresses(conn net.Conn) (table addressTable) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.peers {
		if p := t.peers[i].Load(); p != nil {
			table[i] = p.found
		}
	}
	if t.usesHints(t.places[t.o.Self].Address) {
		table[t.o.Self] = names.Endpoint(conn.LocalAddr()).Addr()
	}
	return table
}

// announce sends the addresses if they have changed, and if the peer can read them.
func (p *peer) announce(conn net.Conn) {
	if table := p.t.addresses(conn); table != p.announced && p.version >= versionAddresses {
		p.announced = table
		p.queue.addFrame(table.frame())
	}
}
