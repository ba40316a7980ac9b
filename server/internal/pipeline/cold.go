package pipeline

import (
	"diskv/internal/state/cold"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/node"
)

// A write brings its cold value into memory, and a spill can only begin between two slots. A thousand pops from as many
// lists would take the memory of all these lists, at every member. So the rest of such a batch waits for another slot.

const (
	// maxColdBytes is the size of the cold values after which a part ends.
	maxColdBytes = 4 << 20
	// maxUnseenRequests is the length of a part during a long command, when the store can tell nothing.
	maxUnseenRequests = 8
)

// limitCold returns how many of the first requests of a counted batch the next part takes. It runs on the event loop.
func (b *batch) limitCold(r *replica.Replica, requests int) int {
	if !b.counted || b.size() == 1 {
		return requests
	}
	values := node.StoreOf(r).Values()
	if !values.Active() {
		return requests
	}
	requests += len(b.repeats)
	b.expand()
	if r.Paused() {
		return min(requests, maxUnseenRequests)
	}
	var fetches []*cold.Fetch
	counted := map[cold.Ref]bool{} // all pops of a sealed list name the same blocks
	left := maxColdBytes
	for i := range requests {
		if !b.reqs[i].isLogged() {
			continue
		}
		fetches = values.Needs(fetches[:0], b.reqs[i].Encoded, left)
		for _, f := range fetches {
			if !counted[f.Ref] {
				counted[f.Ref] = true
				left -= int(f.Length)
			}
		}
		if left <= 0 {
			b.rewrites = true
			return i + 1
		}
	}
	return requests
}

// needsPacing reports whether the disk has become low during a batch that changes many cold values.
func (b *batch) needsPacing() bool {
	if !b.rewrites || b.screened {
		return false
	}
	_, low := b.member.Node.LowDisk()
	return low
}

// restForLowDisk returns the remaining requests as if they had arrived on a low disk.
func (b *batch) restForLowDisk() []command.Request {
	rest := b.rest()
	for i := range rest {
		if req := &rest[i]; req.Grows && req.Encoded == nil {
			req.Command.LowDisk = req.TakesLowDiskStamp()
		}
	}
	return rest
}
