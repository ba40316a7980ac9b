package conn

import (
	"sync"

	"diskv/internal/redis/relay"
)

// A proxy connects again when its relay ends, which would defeat CLIENT KILL and the limits of sweep.go. A last message could
// split a reply. So the member remembers the tokens of the relays that it has closed, and the proxy learns of it when it returns.

// maxDismissed is the number of tokens after which a member forgets the older half. A proxy returns at once.
const maxDismissed = 1 << 16

// dismissals holds the tokens of closed relays. Any goroutine may use it.
type dismissals struct {
	mu            sync.Mutex
	recent, older map[string]bool
}

func (d *dismissals) add(token string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.recent == nil || len(d.recent) >= maxDismissed/2 {
		d.older = d.recent
		d.recent = make(map[string]bool)
	}
	d.recent[token] = true
}

func (d *dismissals) has(token string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.recent[token] || d.older[token]
}

// BeginRelay gives the connection a token. It returns false if this member has dismissed a connection with that token.
func (c *Conn) BeginRelay(token string) bool {
	if c.pool.dismissed.has(token) {
		return false
	}
	c.pool.relays.remove(c)
	c.token.Store(&token)
	c.pool.relays.add(token, c)
	c.In.reader.AllowPrefix(relay.MaxPrefixArgs, relay.MaxPrefixBytes)
	return true
}

// Dismiss keeps a proxy from resuming the connection after its end. Any goroutine may call it.
func (c *Conn) Dismiss() {
	if token := c.token.Load(); token != nil {
		c.pool.dismissed.add(*token)
	}
}
