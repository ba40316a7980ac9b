package node

import (
	"sync/atomic"
	"time"

	"diskv/replica"
	"diskv/server/loop"
	"diskv/shard"
	"diskv/shard/migrate"
)

// above has the functions by which the packages above the node serve package loop. Each may be nil.
type above struct {
	facts   func(uptime time.Duration) loop.Facts
	request func(migrate.Request)
}

func (n *Node) factsAt(uptime time.Duration) (facts loop.Facts) {
	if n.above.facts != nil {
		facts = n.above.facts(uptime)
	}
	facts.CopyLimit = n.copyLimit.Load()
	return facts
}

// CopyLimit returns the setting max-copy-throughput, in bytes per second. Any goroutine may change it.
func (n *Node) CopyLimit() *atomic.Int64 { return &n.copyLimit }

// Loop returns the rules of the rounds, for an input. Only the loop may use them after Start.
func (n *Node) Loop() *loop.Loop { return n.rules }

// OnRound sets the source of each round's facts. It runs on the loop, and must not block. Call it before Start.
func (n *Node) OnRound(facts func(uptime time.Duration) loop.Facts) { n.above.facts = facts }

// OnRequest sets the sender of requests to other groups. It runs on the loop, and must not block. Call it before Start.
func (n *Node) OnRequest(send func(migrate.Request)) { n.above.request = send }

func (n *Node) loopConfig() loop.Config {
	c := loop.Config{Flags: n.opts.SharedFlags, Mover: migrate.Options{Group: shard.GroupID(n.opts.Group)}, Tick: TickInterval}
	if n.opts.Shardmaster() {
		c.Masters = ConfigsOf
	} else {
		c.Store = StoreOf
	}
	return c
}

// carryOutNext does the work that the end of a round has left.
func (n *Node) carryOutNext(next loop.Next) {
	n.TickBy(next.At)
	if next.Again {
		n.Post(func(*replica.Replica) {})
	}
	if n.above.request != nil {
		for _, req := range next.Requests {
			n.above.request(req)
		}
	}
	n.logEvents(next.Events)
	if next.Outgrown {
		n.failOutgrown(n.replica)
	}
}
