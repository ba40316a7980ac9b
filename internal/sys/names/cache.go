// Package names dials host names through a cache of their last addresses.
//
// A system with a silent name server needs five seconds for each lookup, which is longer
// than diskv waits for a connection. So lookups run in the background, and outlast the
// dial that started them.
package names

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"diskv/internal/sys/sockets"
)

const (
	// patience is the time for which a dial prefers a running lookup to the last addresses.
	// A healthy name server answers sooner, so a changed address takes effect at once.
	patience = 100 * time.Millisecond
	// lookupTimeout leaves time for several search domains at a silent name server.
	lookupTimeout = time.Minute
)

// Lookup returns the addresses of a host, as [net.Resolver.LookupIPAddr] does.
type Lookup func(ctx context.Context, host string) ([]net.IPAddr, error)

// Cache remembers the last addresses of each host. It is safe for concurrent use.
type Cache struct {
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	patience time.Duration
	pins     pins

	mu      sync.Mutex
	lookup  Lookup
	hosts   map[string]*host
	running sync.WaitGroup // call Add with mu held, and never after the end of ctx
}

// host is the knowledge about one name. Cache.mu protects it.
type host struct {
	addrs   []net.IPAddr // of the last lookup that succeeded
	err     error        // of the last lookup
	pending *attempt     // the running lookup, or nil
}

// attempt is one lookup.
type attempt struct {
	begun time.Time
	done  chan struct{}
}

// shared has the *Cache of each [sockets.Network]. Only tests have more than one.
var (
	shared   = make(map[sockets.Network]*Cache)
	sharedMu sync.Mutex
)

// Shared returns the cache for all connections between members. A name that one kind of
// connection has resolved is therefore known to the others.
func Shared() *Cache {
	network := sockets.Current()
	sharedMu.Lock()
	defer sharedMu.Unlock()
	if shared[network] == nil {
		shared[network] = New()
	}
	return shared[network]
}

// New returns an empty cache over the resolver of the system.
func New() *Cache {
	c := &Cache{patience: patience, lookup: sockets.LookupIPAddr, hosts: make(map[string]*host)}
	c.pins.held = make(map[string][]*netip.AddrPort)
	c.pins.tracked = make(map[net.Conn]string)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Use replaces the resolver, and returns the previous one. Tests call it.
func (c *Cache) Use(lookup Lookup) (previous Lookup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	previous, c.lookup = c.lookup, lookup
	return previous
}

// Close ends all lookups, and waits for their goroutines.
func (c *Cache) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.running.Wait()
}

// Dial is like [net.Dialer.DialContext]. The dialer's timeout includes the wait for a name.
// A pinned address needs no lookup.
func (c *Cache) Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	address = c.pins.target(address)
	name, port, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(name); err == nil || name == "" || network != "tcp" {
		return sockets.DialWith(ctx, d, network, address)
	}
	if d.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	addrs, err := c.resolve(ctx, name)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	conn, err := dialAny(ctx, d, addrs, port)
	if err != nil {
		c.forgetDeleted(name)
	}
	return conn, err
}

// resolve starts a lookup unless one is running, and returns the newest addresses. It
// waits longer than patience only for a name without any.
func (c *Cache) resolve(ctx context.Context, name string) ([]net.IPAddr, error) {
	c.mu.Lock()
	if c.ctx.Err() != nil {
		c.mu.Unlock()
		return nil, net.ErrClosed
	}
	h := c.hosts[name]
	if h == nil {
		h = new(host)
		c.hosts[name] = h
	}
	if h.pending == nil {
		c.begin(name, h)
	}
	running := h.pending
	var enough <-chan time.Time
	if len(h.addrs) > 0 {
		enough = time.After(c.patience - time.Since(running.begun))
	}
	c.mu.Unlock()
	select {
	case <-running.done:
	case <-enough:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(h.addrs) > 0 {
		return h.addrs, nil
	}
	return nil, cmp.Or[error](h.err, &net.DNSError{Name: name, Err: "no name server has answered yet", IsTimeout: true, UnwrapErr: ctx.Err()})
}

// begin starts a lookup. The caller holds mu.
func (c *Cache) begin(name string, h *host) {
	a, lookup := &attempt{begun: time.Now(), done: make(chan struct{})}, c.lookup
	h.pending = a
	c.running.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, lookupTimeout)
		defer cancel()
		addrs, err := lookup(ctx, name)
		c.mu.Lock()
		defer c.mu.Unlock()
		if err == nil {
			h.addrs = addrs
		}
		h.err, h.pending = err, nil
		close(a.done)
	})
}

// forgetDeleted drops addresses that have failed, if their name no longer exists. Another
// machine may get them next.
func (c *Cache) forgetDeleted(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.hosts[name]
	if failure, ok := errors.AsType[*net.DNSError](h.err); ok && failure.IsNotFound {
		h.addrs = nil
	}
}
