package pubsub

import (
	"sync/atomic"
	"time"

	"diskv/paxos"
	"diskv/replica"
	"diskv/server/node"
)

// Counts keeps the numbers of the group's subscribers up to date. Any goroutine may use its directory.
type Counts struct {
	Directory *Directory
	toldUntil atomic.Int64 // uptime until which a call in another group may have this member's counts

	// Used by the loop.
	node    *node.Node
	renewAt time.Duration // uptime of the next renewal
	others  paxos.Members // the other members in the directory
	cut     paxos.Members // those without a connection at the last renewal
	lookAt  time.Duration // uptime of the next look at their connections
}

// lookInterval is the least time between two looks at the connections, while a member lacks one.
const lookInterval = 2 * time.Millisecond

// NewCounts returns the counts of a member, and listens to the notes between members. The broker must not be in use yet.
func NewCounts(n *node.Node, b *Broker) *Counts {
	others := n.Members().All().Without(paxos.ReplicaID(n.Options().Index))
	c := &Counts{Directory: NewDirectory(b, n), node: n, others: others}
	if !n.Options().Shardmaster() {
		c.Directory.Renew(others, 0)
	}
	n.OnNote(c.Directory.Receive)
	return c
}

// Renew renews the directory when that is due. The event loop calls it, so that the notes of
// an idle member leave with its heartbeats.
func (c *Counts) Renew(r *replica.Replica, now time.Duration) {
	if c.node.Options().Shardmaster() {
		return
	}
	if others := r.Members().All().Without(paxos.ReplicaID(c.node.Options().Index)); others != c.others {
		c.others, c.renewAt = others, now
	}
	if c.cut != 0 && now >= c.lookAt {
		c.lookAt = now + lookInterval
		if c.cut&c.connected() != 0 { // the notes to that member were lost, and subscriptions wait for them
			c.renewAt = now
		}
	}
	if now >= c.renewAt {
		connected := c.connected()
		c.cut = c.others &^ connected
		c.Directory.Renew(c.others, connected)
		c.renewAt = now + RenewalInterval
	}
	if c.others != 0 { // or slow heartbeats would look like a silence
		c.node.TickBy(c.renewAt + renewalSlack)
	}
}

// Tell notes that another member is about to get this one's counts.
func (c *Counts) Tell() { c.toldUntil.Store(int64(c.node.Uptime() + patience)) }

// ToldLately reports whether a call with such counts may be under way.
func (c *Counts) ToldLately() bool { return c.node.Uptime() < time.Duration(c.toldUntil.Load()) }

// connected returns the members to which this one has a connection.
func (c *Counts) connected() (members paxos.Members) {
	for _, p := range c.node.Peers() {
		if p.Connected {
			members = members.With(paxos.ReplicaID(p.Peer))
		}
	}
	return members
}
