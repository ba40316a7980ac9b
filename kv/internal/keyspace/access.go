package keyspace

import "encoding/binary"

// An item has 4 bytes about its use: the second of its last access in 24 bits, and a
// logarithmic counter of accesses in 8. They precede the key in memory, so a look-up has
// already loaded their cache line.
//
// Members see different reads, so these bytes are no part of the state. No logged command
// learns them. Images never read them, so they may change in place.
const (
	AccessSeconds = 1 << 24 // the time wraps after 194 days
	accessAhead   = 1 << 12 // seconds by which the time of a query may be ahead of log time
	NewFrequency  = 5       // lets a new key outlive unused ones
	MaxFrequency  = 255
)

// SetAccess sets the time, in ms, and the counter.
func (it Item) SetAccess(at, frequency int64) {
	binary.LittleEndian.PutUint32(it.Piece.Access(), uint32(at/1000<<8|frequency))
}

// Touch marks an item as new. now is in ms.
func (it Item) Touch(now int64) { it.SetAccess(now, NewFrequency) }

// Idle returns the seconds since the last access.
func (it Item) Idle(now int64) int64 {
	last := int64(binary.LittleEndian.Uint32(it.Piece.Access()) >> 8)
	return max((now/1000-last+accessAhead)&(AccessSeconds-1)-accessAhead, 0)
}

// Accesses returns the counter at the last access.
func (it Item) Accesses() int64 { return int64(it.Piece.Access()[0]) }
