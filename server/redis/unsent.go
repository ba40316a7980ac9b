package redis

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"diskv/replica"
)

// unsentReplies bounds the memory of replies that clients have not read yet.
//
// Large replies share an allowance. When it is spent, reads with large replies wait
// in the replica until other clients have read their replies. Small replies still pass. When
// most of the memory is taken, slow clients with large replies lose their connections.
type unsentReplies struct {
	limit int64
	total *atomic.Int64 // bytes, of all clients

	// Used by the loop only.
	allow  replica.Allowance // for the replies of the current turn
	parked []*batch
}

const (
	// unsentShare is the divisor of --max-memory for the limit of unsent replies.
	unsentShare = 8
	// slowTime is the time that every client gets to read its replies.
	slowTime = time.Second
)

// turn renews the allowance and submits parked batches while it lasts. The loop calls
// it before it takes new batches.
func (u *unsentReplies) turn(r *replica.Replica) {
	u.allow = replica.Allowance{Bytes: int(u.limit - u.total.Load())}
	if u.allow.Bytes <= 0 || len(u.parked) == 0 {
		return
	}
	parked := u.parked
	u.parked = nil
	for _, b := range parked {
		b.submit(r)
	}
}

// overdrawn reports whether unsent replies exceed twice the limit. The replies to writes
// cannot be refused, so writes that return values wait in parked then.
func (u *unsentReplies) overdrawn() bool { return int64(u.allow.Bytes) <= -u.limit }

// owes records the bytes of replies that the client has not read. Small replies do not
// count, because the socket buffer soon takes them.
func (c *client) owes(bytes int) {
	if bytes < flushBytes {
		bytes = 0
	}
	bytes += c.batch.long.bytes()
	if c.unsent.Load() != int64(bytes) {
		c.server.unsent.total.Add(int64(bytes) - c.unsent.Swap(int64(bytes)))
	}
}

// sweep enforces the limits of clients until the server closes.
func (srv *Server) sweep() {
	for tick := time.Tick(slowTime); ; {
		select {
		case <-tick:
			srv.closeSlow(srv.node.Uptime())
			srv.evictClients()
			if srv.settings.MinReplicas.Load() > 0 {
				srv.node.Post(srv.countReplicas)
			}
		case <-srv.pushed.tight:
			srv.closeBacklogged()
		case <-srv.closed:
			return
		}
	}
}

// closeSlow disconnects slow clients when unsent replies take most of their memory
// limit. It begins with the largest unsent replies.
func (srv *Server) closeSlow(now time.Duration) {
	total, limit := srv.unsent.total.Load(), srv.unsent.limit
	if total < limit/4*3 {
		return
	}
	var slow []*client
	for _, served := range srv.clients() {
		if since := served.writing.Load(); since != 0 && now-time.Duration(since) >= slowTime {
			slow = append(slow, served)
		}
	}
	slices.SortFunc(slow, func(a, b *client) int { return cmp.Compare(b.unsent.Load(), a.unsent.Load()) })
	closed := 0
	for ; closed < len(slow) && total >= limit/2; closed++ {
		total -= slow[closed].unsent.Load()
		slow[closed].hangUp()
	}
	if closed > 0 {
		srv.metrics.SlowClients.Add(int64(closed))
		srv.node.Logger().Warn("clients that do not read their replies were disconnected", "clients", closed, "limit", limit)
	}
}
