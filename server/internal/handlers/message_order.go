package handlers

import (
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/paxos"
	"diskv/replica"
)

// A plain PUBLISH travels beside the log, and is faster than the news that a slot is chosen. It would reach a follower's
// subscribers before the messages and invalidations of its publisher's earlier writes. So DISKV.MEMBER AFTER precedes it on the
// link, and holds that link until this member has applied those writes.

const (
	// orderPatience is the longest wait for these writes. It is shorter than the publisher's wait for this member.
	orderPatience = 200 * time.Millisecond
	// orderPause is the time without such waits after one has failed. A member that lags must still deliver messages.
	orderPause = 10 * time.Second
)

// messageOrder is the state of those waits at one member.
type messageOrder struct {
	pausedUntil atomic.Int64 // uptime
}

// await returns when the member has applied a slot, or has given up.
func (o *messageOrder) await(m *Member, slot paxos.Slot) {
	if !m.Broker.Listens() || m.Node.Uptime() < time.Duration(o.pausedUntil.Load()) {
		return
	}
	var applied paxos.Slot
	err := m.Node.Do(func(r *replica.Replica) { applied = r.Applied() })
	if err != nil || applied >= slot {
		return
	}
	caughtUp := m.CatchUp(orderPatience)
	if !caughtUp {
		o.pausedUntil.Store(int64(m.Node.Uptime() + orderPause))
	}
}

// memberAfter implements DISKV.MEMBER AFTER. Its reply is that of a message without receivers.
func memberAfter(c *Client, args [][]byte) {
	slot, ok := resp.ParseInt(args[2])
	if !ok || slot < 0 {
		c.fail("ERR value is not an integer or out of range")
		return
	}
	c.member.order.await(c.member, paxos.Slot(slot))
	c.integer(0)
}
