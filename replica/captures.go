package replica

import "diskv/paxos"

// captures has the calls of [Replica.Capture] that wait for their slots, the lowest slot first.
type captures struct{ waiting []capture }

type capture struct {
	slot paxos.Slot
	done func(*SnapshotTask)
}

func (c *captures) add(slot paxos.Slot, done func(*SnapshotTask)) {
	c.waiting = append(c.waiting, capture{slot, done})
}

// due reports whether the first call waits for a slot that is applied.
func (c *captures) due(applied paxos.Slot) bool {
	return len(c.waiting) > 0 && c.waiting[0].slot <= applied
}

// finish answers the first call.
func (c *captures) finish(state *SnapshotTask) {
	c.waiting[0].done(state)
	c.waiting[0] = capture{}
	c.waiting = c.waiting[1:]
}

// drop answers all calls without a state.
func (c *captures) drop() {
	for len(c.waiting) > 0 {
		c.finish(nil)
	}
}
