package conn

import (
	"sync"

	"diskv/internal/redis/relay"
)

// A proxy cannot tell a relay that loses its bytes from one whose command takes long. So it asks the member, on another
// connection, what the member has read and written there.

// relays holds the newest open connection of each token. Any goroutine may use it.
type relays struct {
	mu      sync.Mutex
	byToken map[string]*Conn
}

func (r *relays) add(token string, c *Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byToken == nil {
		r.byToken = make(map[string]*Conn)
	}
	r.byToken[token] = c
}

func (r *relays) remove(c *Conn) {
	token := c.token.Load()
	if token == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byToken[*token] == c {
		delete(r.byToken, *token)
	}
}

func (r *relays) find(token string) *Conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byToken[token]
}

// RelayTraffic describes the relay that has a token at this member.
func (c *Conn) RelayTraffic(token string) relay.Traffic {
	other := c.pool.relays.find(token)
	if other == nil {
		return relay.Traffic{}
	}
	return relay.Traffic{
		Open: true, Read: other.bytesIn.Load(), Written: other.bytesOut.Load(),
		Reading: other.awaitsInput(), Writing: other.Out.writing.Load() != 0,
	}
}
