package kv

import (
	"encoding/binary"
	"math/rand/v2"

	"diskv/internal/resp"
)

// An item has 4 bytes about its use: the second of its last access in 24 bits, and a
// logarithmic counter of accesses in 8. They precede the key in memory, so a look-up has
// already loaded their cache line.
//
// Members see different reads, so these bytes are no part of the state. No logged command
// learns them. Images never read them, so they may change in place.
const (
	accessSeconds = 1 << 24 // the time wraps after 194 days
	accessAhead   = 1 << 12 // seconds by which the time of a query may be ahead of log time
	newFrequency  = 5       // lets a new key outlive unused ones
	maxFrequency  = 255
)

// setAccess sets the time, in ms, and the counter.
func (it item) setAccess(at, frequency int64) {
	binary.LittleEndian.PutUint32(it.piece.Access(), uint32(at/1000<<8|frequency))
}

// touch marks an item as new. now is in ms.
func (it item) touch(now int64) { it.setAccess(now, newFrequency) }

// idle returns the seconds since the last access.
func (it item) idle(now int64) int64 {
	last := int64(binary.LittleEndian.Uint32(it.piece.Access()) >> 8)
	return max((now/1000-last+accessAhead)&(accessSeconds-1)-accessAhead, 0)
}

// frequency returns the counter of an item, less its decay since the last access.
func (s *Store) frequency(it item, now int64) int64 {
	n := int64(it.piece.Access()[0])
	if s.lfuDecayMinutes > 0 {
		period := 60 * s.lfuDecayMinutes
		n -= now/1000/period - (now/1000-it.idle(now))/period
	}
	return max(n, 0)
}

// access counts an access to it. The counter continues that of the item before.
func (c *call) access(it, before item) {
	n := int64(newFrequency)
	if s := c.s; s.policy.lfu() {
		n = s.frequency(before, c.now)
		odds := max(n-newFrequency, 0)*s.lfuLogFactor + 1
		if n < maxFrequency && rand.NewPCG(uint64(s.work), uint64(c.budget.left)).Uint64()%uint64(odds) == 0 {
			n++
		}
	}
	if c.s.samples.wanted && !c.logged {
		c.sample(it, n)
	}
	it.setAccess(c.now, n)
}

// restoreAccess applies the options of RESTORE to the key that it has just stored.
func (c *call) restoreAccess(key []byte, o restoreOptions) {
	switch it, _ := c.db.get(c.shardOf(key), key); {
	case o.frequency >= 0:
		it.setAccess(c.now, o.frequency)
	case o.idle > 0 && !c.s.policy.lfu():
		it.touch((c.now/1000 - min(o.idle, accessSeconds/2)) * 1000)
	}
}

// objectUse implements OBJECT IDLETIME and OBJECT FREQ key. In the log both return 0.
func objectUse(c *call) {
	c.object(func(it item) {
		switch freq := c.spec.Name == "freq"; {
		case freq && !c.s.policy.lfu():
			c.fail(errNoLFU)
		case c.logged:
			c.number(0)
		case freq:
			c.out = resp.AppendInt(c.out, c.s.frequency(it, c.now))
		default:
			c.out = resp.AppendInt(c.out, it.idle(c.now))
		}
	})
}

// touch implements TOUCH key ..., which CLIENT NO-TOUCH does not affect.
func touch(c *call) {
	before := c.noTouch
	c.noTouch = false
	exists(c)
	c.noTouch = before
}
