package cluster

import "diskv/shard"

// The shards of a batch arrive by size, so for a moment the receiver serves thousands of scattered ones. Each would be a row of the slot map,
// which clients fetch again after every redirect. Nobody serves the shards between them, and their commands wait at the receiver anyway.

// keptGaps is the number of gaps that stay in the map. These may be large shards, which their source still serves.
const keptGaps = 32

// closeGaps returns a config in which a group also has the awaited shards between its own ones, apart from the first keptGaps ranges.
func closeGaps(c *shard.Config, own shard.GroupID, awaits func(shard.ID) bool) *shard.Config {
	closed, gaps := c, 0
	begin := shard.ID(0) // of the awaited shards since an own one; 0: none
	for id := range shard.ID(shard.Count) {
		if c.Owner[id] != own {
			if !awaits(id) {
				begin = 0
			}
			continue
		}
		if begin != 0 && begin < id {
			gaps++
			if gaps == keptGaps+1 {
				closed = &shard.Config{Num: c.Num, Lineage: c.Lineage, Owner: c.Owner, Groups: c.Groups}
			}
			for awaited := begin; awaited < id && gaps > keptGaps; awaited++ {
				closed.Owner[awaited] = own
			}
		}
		begin = id + 1
	}
	return closed
}
