package conn

import "sync/atomic"

// Some clients of Sentinel, such as StackExchange.Redis, connect to every replica, and read its role only then. They find the new master
// because Sentinel closes the connections of the replica that it promotes. A new leader does that too, but only for those that
// may need it: it has told them that it is a replica, and they have never written.
//
// The end comes between two commands, so that no command loses its reply. The client's goroutine ends a busy connection after a round.
// For an idle one, it offers the socket to the sweeper while it waits for the first byte of a command.

// toldRole is what a client has learned of this member's role.
type toldRole struct {
	replica  atomic.Bool   // the last answer has said so
	outdated atomic.Bool   // this member has become the master since
	offer    atomic.Uint32 // of the socket
}

// The states of the offer.
const (
	notOffered uint32 = iota
	offered
	taken
)

// TellRole records whether an answer has called this member a replica.
func (c *Conn) TellRole(replica bool) {
	c.role.outdated.Store(false)
	c.role.replica.Store(replica)
	if replica {
		c.pool.toldReplica.Store(true)
	}
}

// ToldReplica returns the last value of [Conn.TellRole].
func (c *Conn) ToldReplica() bool { return c.role.replica.Load() }

// offerEnd precedes the wait for a command. It returns true if the connection must end instead, because its role is outdated.
func (c *Conn) offerEnd() (ends bool) {
	if !c.ToldReplica() || c.Out.hasOwed() || c.In.Partial() || c.In.ahead.pending() || !c.service.MayReconnect() {
		return false
	}
	c.role.offer.Store(offered)
	return c.role.outdated.Load()
}

// withdrawEnd follows each read. It returns false if the sweeper has closed the connection, so that the bytes must not run.
func (c *Conn) withdrawEnd() (open bool) {
	if c.role.offer.Load() == notOffered {
		return true
	}
	return c.role.offer.Swap(notOffered) != taken
}

// CloseToldReplica ends the connections that take this member for a replica, as soon as each is between two commands. Only the
// sweeper may call it.
func (p *Pool) CloseToldReplica() {
	if some := p.toldReplica.Swap(false); !some {
		return
	}
	for _, c := range p.all() {
		if !c.ToldReplica() || c.Out.hasOwed() {
			continue
		}
		c.role.outdated.Store(true)
		c.polling.recall()
		if c.role.offer.CompareAndSwap(offered, taken) {
			c.HangUp()
		}
	}
}
