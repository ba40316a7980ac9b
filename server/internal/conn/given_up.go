package conn

import (
	"sync/atomic"
	"time"

	"diskv/internal/redis/relay"
	"diskv/server/transport"
)

// While a group has no leader, a client may time out, and send its write again on another connection. The first one must then never
// run. But a client that wants no reply closes its connection too, only at once. A socket does not tell when it was closed. So during
// an outage the pool marks the clients that are still there [relay.GivesUpAfter] after their last byte.

const (
	// markInterval is the time between two looks at the clients during an outage.
	markInterval = 50 * time.Millisecond
	// farewellBytes exceeds the record with which TLS ends a connection.
	farewellBytes = 64
)

// waiting follows a client that awaits a reply during an outage.
type waiting struct {
	unread    int          // bytes in the socket at the last look of the sweeper
	unreadAt  time.Time    // since when
	sentBytes atomic.Int64 // of the client, when it had waited for long; 0: it has not
}

// NoteOutage tells the pool that the member knows no leader now. The event loop calls it in each such round, and again by the
// uptime that it returns.
func (p *Pool) NoteOutage(now time.Duration) (next time.Duration) {
	if now >= p.markAt {
		p.markAt = now + markInterval
		signal(p.outage)
	}
	return p.markAt
}

// Outage returns a channel that closes at the next look during an outage.
func (p *Pool) Outage() <-chan struct{} { return *p.nextLook.Load() }

// WatchEndInOutage reads ahead until stop is called. The end of a long pipeline arrives only behind all its bytes.
func (in *Input) WatchEndInOutage() (stop func()) {
	if in.watching || in.conn.service.Traits().Member {
		return func() {}
	}
	return in.WatchEndOrThrottle(func() {})
}

// markWaiting marks the clients that have waited for long.
func (p *Pool) markWaiting() {
	close(*p.nextLook.Swap(new(make(chan struct{}))))
	for _, c := range p.all() {
		if t := c.service.Traits(); c.awaitsInput() || t.Waiting || t.Member || c.Gone() {
			continue
		}
		w := &c.waiting
		if unread := c.raw.Unread(); unread != w.unread {
			w.unread = unread
			w.unreadAt = time.Now()
		}
		silence := min(time.Since(w.unreadAt), time.Since(c.since)-time.Duration(c.heard.Load()))
		if silence >= relay.GivesUpAfter {
			w.sentBytes.Store(c.BytesIn() + int64(w.unread))
		}
	}
}

// CloseIfGivenUp closes the connection if its client has given up. A proxy that hangs up revokes its operations, so for those any end
// counts: a member that thaws finds the round and the end together. Any goroutine may call it.
func (c *Conn) CloseIfGivenUp(operations bool) {
	if c.Closed() {
		return
	}
	c.unmarkIfHeard()
	waited := c.waiting.sentBytes.Load() != 0
	if (waited || operations) && c.Gone() {
		c.closed.Store(true) // its own goroutine closes the socket, which may block
		c.polling.recall()
	}
}

// unmarkIfHeard removes the mark of a client that has sent more since.
func (c *Conn) unmarkIfHeard() {
	sent := c.waiting.sentBytes.Load()
	if sent == 0 {
		return
	}
	further := c.BytesIn() + int64(c.raw.Unread()) - sent
	if transport.IsEncrypted(c.socket) {
		further -= farewellBytes
	}
	if further > 0 {
		c.waiting.sentBytes.CompareAndSwap(sent, 0)
	}
}
