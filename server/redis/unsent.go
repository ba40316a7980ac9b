package redis

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/release"
	"diskv/internal/resp"
	"diskv/replica"
	"diskv/server/config"
	"diskv/server/node"
)

// unsentReplies bounds the memory of replies that clients have not read yet.
//
// Large replies share an allowance. When it is spent, reads with large replies wait
// in the replica until other clients have read their replies. Small replies still pass. When
// most of the memory is taken, slow clients with large replies lose their connections.
//
// The replies of chosen writes cannot wait, and one push may serve thousands of waiters. If they
// overflow the memory, the member is congested: it executes nothing until they have left.
type unsentReplies struct {
	limit func() int64
	batch int64         // bytes of the values that the writes of one batch may return
	total *atomic.Int64 // bytes, of all clients
	// congested counts the beginnings and ends of congestions, so it is odd during one.
	congested atomic.Uint64
	changed   chan struct{} // announces a change of congested; capacity 1

	// Used by the loop only.
	allow   replica.Allowance // for the replies of the current turn
	granted int64             // the limit at its beginning
	parked  []*batch
	grown   bool // a write has got a large reply in this turn
}

const (
	// slowTime is the time that every client gets to read its replies.
	slowTime = time.Second
	// overflowSlack is the part of [unsentReplies.overflow] that does not depend on --max-memory.
	overflowSlack = 32 << 20
	// congestionChecks is the number of times in slowTime that a congested member looks for slow clients.
	congestionChecks = 8
)

// batchValues returns the most bytes of the values that one batch of writes returns. A batch counts
// each value with the limit of feature level 0.1, so that pops share it at every --max-memory.
func batchValues(o *config.Options) int64 {
	return max(maxHeld, int64(maxHeld/o.MaxValueBytes)*int64(o.ValueLimit(release.Current)))
}

// turn renews the allowance and submits parked batches while it lasts. The loop calls
// it before it takes new batches.
func (u *unsentReplies) turn(r *replica.Replica) {
	total, was := u.total.Load(), u.congested.Load()%2 == 1
	if is := (was || u.grown) && total > u.overflow(); is != was {
		u.congested.Add(1)
		r.Congest(is)
		signal(u.changed)
	}
	u.granted = u.limit()
	u.allow, u.grown = replica.Allowance{Bytes: int(u.granted - total)}, false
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
func (u *unsentReplies) overdrawn() bool { return int64(u.allow.Bytes) <= -u.granted }

// overflow returns the bytes of unsent replies above which those of writes congest the member.
func (u *unsentReplies) overflow() int64 { return 2*u.limit() + overflowSlack }

var replyDropped = resp.AppendError(nil, "ERR the command was executed, but the replies of its pipeline take too much memory: "+
	"send fewer such commands at once, or raise --max-memory")

// admit takes the reply of a write, and returns it or an error. earlier is the size of the replies
// before it in its batch. They leave together, so a congestion cannot make room among them.
func (u *unsentReplies) admit(reply []byte, earlier int) []byte {
	if len(reply) >= flushBytes && int64(earlier) > max(u.overflow(), u.batch) {
		return replyDropped
	}
	u.grown = u.grown || earlier+len(reply) >= flushBytes
	return reply
}

// setUnsent records the bytes of replies that the client has not read. Small replies do not
// count, because the socket buffer soon takes them.
func (c *client) setUnsent(bytes int) {
	if bytes < flushBytes {
		bytes = 0
	}
	bytes += int(c.batch.longBytes.Load())
	if c.unsent.Load() != int64(bytes) {
		c.server.unsent.total.Add(int64(bytes) - c.unsent.Swap(int64(bytes)))
	}
}

// sweep enforces the limits of clients until the server closes.
func (srv *Server) sweep() {
	var check <-chan time.Time // nil without a congestion
	checks := 0                // within the congestion
	for tick := node.NextSecond(); ; {
		select {
		case <-srv.unsent.changed:
			check, checks = nil, 0
			if srv.unsent.congested.Load()%2 == 1 {
				check = time.Tick(slowTime / congestionChecks)
			}
		case <-check:
			if checks++; len(srv.unsent.changed) == 0 {
				srv.closeSlow(srv.node.Uptime(), checks >= 2*congestionChecks)
			}
		case <-tick:
			tick = node.NextSecond()
			srv.closeSlow(srv.node.Uptime(), false)
			srv.evictClients()
			srv.sampleTraffic()
			srv.closeTimedOut()
			if srv.settings.MinReplicas.Load() > 0 {
				srv.node.Post(srv.countReplicas)
			}
		case <-srv.pushed.Tightened():
			srv.closeBacklogged()
		case <-srv.closed:
			return
		}
	}
}

// closeSlow disconnects slow clients when unsent replies take most of their memory
// limit. It begins with the largest unsent replies. With all, a client need not be writing: it may
// keep its replies until the congested member has executed its next command.
func (srv *Server) closeSlow(now time.Duration, all bool) {
	total, limit := srv.unsent.total.Load(), srv.unsent.limit()
	if total < limit/4*3 {
		return
	}
	var slow []*client
	for _, served := range srv.clients() {
		if since := served.writing.Load(); since != 0 && now-time.Duration(since) >= slowTime || all && served.unsent.Load() > 0 {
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
