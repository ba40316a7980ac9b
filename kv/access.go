package kv

import (
	"encoding/binary"

	"diskv/internal/resp"
)

// access returns the 4 bytes of an item's access time, in seconds of log time. The time
// precedes the key in memory, so a look-up has already loaded its cache line.
//
// Members see different reads, so the time is no part of the state. Only this file uses
// it, and no logged command learns it. Images never read it, so it may change in place.
func (it item) access() []byte { return it.piece.Access() }

// touch sets the access time. now is in ms.
func (it item) touch(now int64) {
	binary.LittleEndian.PutUint32(it.access(), uint32(now/1000))
}

// objectIdleTime implements OBJECT IDLETIME key. In the log it returns 0.
func objectIdleTime(c *call) {
	c.object(func(it item) {
		idle := int32(0)
		if !c.logged {
			idle = int32(uint32(c.now/1000) - binary.LittleEndian.Uint32(it.access()))
		}
		c.out = resp.AppendInt(c.out, int64(max(idle, 0)))
	})
}

// touch implements TOUCH key ..., which CLIENT NO-TOUCH does not affect.
func touch(c *call) {
	before := c.noTouch
	c.noTouch = false
	exists(c)
	c.noTouch = before
}
