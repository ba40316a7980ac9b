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

// orderPatience is the longest wait for these writes. It is shorter than the publisher's wait for this member.
const orderPatience = 200 * time.Millisecond

// messageOrder is the state of those waits at one member.
type messageOrder struct {
	lagging atomic.Bool // the member needs more than orderPatience, and must still deliver messages
}

// await returns when the member has applied a slot, or has given up.
func (o *messageOrder) await(m *Member, slot paxos.Slot) {
	if !m.Broker.Listens() || o.lagging.Load() {
		return
	}
	var applied paxos.Slot
	err := m.Node.Do(func(r *replica.Replica) { applied = r.Applied() })
	if err != nil || applied >= slot {
		return
	}
	caughtUp := m.CatchUp(orderPatience)
	if caughtUp {
		return
	}
	if watched := o.lagging.Swap(true); !watched {
		go o.watchLag(m)
	}
}

// watchLag lets messages wait again as soon as such a wait would succeed.
func (o *messageOrder) watchLag(m *Member) {
	defer o.lagging.Store(false)
	for {
		retry := time.After(orderPatience)
		caughtUp := m.CatchUp(orderPatience)
		if caughtUp {
			return
		}
		select {
		case <-retry:
		case <-m.Node.Done():
			return
		}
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
