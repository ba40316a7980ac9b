package handlers

import (
	"sync/atomic"
	"time"
)

// Each member delivers the messages of scripts and transactions, and keyspace events, when it applies their slot. The publisher
// may have its reply before that. A new subscriber would then get a message from before its SUBSCRIBE, and one that leaves
// would miss a message that has counted it. So a subscription changes only when its member has applied all acknowledged writes.

// subscriptionPause is the time without such waits after one has taken all of orderPatience. Subscriptions need no quorum.
const subscriptionPause = time.Second

// subscriptionOrder is the state of those waits at one member.
type subscriptionOrder struct {
	pausedUntil atomic.Int64 // uptime
}

// await returns when the member has applied the writes that were acknowledged before a client's command arrived, or has
// given up. Commands that arrive together wait once.
func (o *subscriptionOrder) await(c *Client) {
	m, received := c.member, c.conn.BytesIn()
	if c.session.Sentinel || c.session.Subs.OrderedInput == received {
		return
	}
	view, begun := m.Router.View(), m.Node.Uptime()
	readsHere := view.Known && (view.Leading || view.Reading)
	if !readsHere || view.Alone() || m.Node.Options().Shardmaster() || begun < time.Duration(o.pausedUntil.Load()) {
		return
	}
	caughtUp := m.CatchUp(orderPatience)
	if caughtUp {
		c.session.Subs.OrderedInput = received
	} else if now := m.Node.Uptime(); now-begun >= orderPatience {
		o.pausedUntil.Store(int64(now + subscriptionPause))
	}
}
