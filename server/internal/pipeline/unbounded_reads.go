package pipeline

import (
	"diskv/internal/release"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

// Below level 0.7 the store sends no costly read back. Such a read would hold up all clients, or fail while the write behind it
// runs. So the member looks at the keys first, and ends the part before a logged read of a large value.

// maxUnboundedRead is the size of the values up to which a read is logged there.
const maxUnboundedRead = 1 << 20

// limitUnbounded returns how many of the first requests the next part takes. It runs on the event loop.
func (b *batch) limitUnbounded(r *replica.Replica, requests int) int {
	if b.level >= release.BoundedLoggedReads || !b.mixed {
		return requests
	}
	measured, moved := 0, int64(0) // the earlier writes, and the values that they may give another key
	for i := range requests {
		read := &b.reqs[i]
		if read.entry == nil || read.Spec.Flags&kv.Fast != 0 && read.Values <= 1 { // GET is as short as GETDEL
			continue
		}
		if r.Paused() {
			return i
		}
		store := node.StoreOf(r)
		for ; measured < i; measured++ {
			if write := &b.reqs[measured]; write.kind == writes {
				if keys, size := store.NamedBytes(&write.Prepared); keys > 1 {
					moved = max(moved, size)
				}
			}
		}
		if _, size := store.NamedBytes(&read.Prepared); size+moved > maxUnboundedRead {
			return i
		}
	}
	return requests
}
