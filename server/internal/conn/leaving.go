package conn

import "time"

// A client whose messages overflow must lose its connection, or it would not know that it has missed some. But the reply of a pop
// may be on its way. So a client with a debt loses its messages at once, and its connection when it has these replies. Meanwhile
// it is leaving, and the member takes none of its commands.

// leavingCheck is the time between two looks at such a client.
const leavingCheck = 20 * time.Millisecond

// dropBacklogged ends a client that has too many unsent messages. Any goroutine may call it.
func (c *Conn) dropBacklogged() {
	if !c.Out.Owes() {
		c.dropSlow()
		return
	}
	if was := c.leaving.Swap(true); was {
		return
	}
	c.Dismiss()
	c.Out.pushes.Close()
	c.pool.Go(func() {
		c.awaitDelivery()
		c.dropSlow()
	})
}

// awaitDelivery waits until a client has the replies of its writes. One that blocks has no further reply, or gets it refunded.
func (c *Conn) awaitDelivery() {
	for c.Out.Owes() && !c.service.Traits().Waiting && !c.Gone() && !c.pool.Stopping() {
		select {
		case <-c.released:
			return
		case <-time.After(leavingCheck):
		}
	}
}

// leave follows the last replies to a leaving client. Closing a socket with unread input could still discard them.
func (c *Conn) leave() {
	c.Out.debt.endPipeline()
	defer c.In.readAhead()()
	c.awaitDelivery()
}
