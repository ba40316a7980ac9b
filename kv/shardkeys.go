package kv

import (
	"diskv/internal/resp"
	"diskv/shard"
)

// clusterSubcommands are the subcommands of CLUSTER that need the state. The
// server has the others. They are queries about the keys of one served shard,
// which clients call a slot.
var clusterSubcommands = []*Spec{
	{"countkeysinslot", 3, ReadOnly | Stale, 0, 0, 0, "", short, "cluster", "3.0.0", "O(N) where N is the number of keys that have expired and are not yet removed.", "Return the number of local keys in the specified hash slot", nil, countKeysInShard},
	{"getkeysinslot", 4, ReadOnly | Stale, 0, 0, 0, "", manyValues, "cluster", "3.0.0", "O(N) where N is the number of requested keys", "Return local key names in the specified hash slot", nil, keysInShard},
}

// countKeysInShard implements CLUSTER COUNTKEYSINSLOT shard. The reply is 0 for
// a shard of another group.
func countKeysInShard(c *call) {
	n, ok := c.integer(2)
	if !ok {
		return
	}
	if n < 0 || n >= shard.Count {
		c.fail(errShard)
		return
	}
	if c.checking() {
		return
	}
	keys := 0
	if d := c.db.shards[n]; d != nil {
		expired := 0
		d.ascendExpired(c.now, func(d deadline) bool { return c.uncount(d, &expired) })
		keys = d.items.Len() - expired
	}
	c.out = resp.AppendInt(c.out, int64(keys))
}

// keysInShard implements CLUSTER GETKEYSINSLOT shard count. It returns the
// first keys, within the limits of SCAN.
func keysInShard(c *call) {
	n, ok := c.integer(2)
	if !ok {
		return
	}
	count, ok := c.integer(3)
	if !ok {
		return
	}
	if n < 0 || n >= shard.Count || count < 0 {
		c.fail(errShardOrCount)
		return
	}
	if c.checking() {
		return
	}
	var found []byte // encoded
	keys := int64(0)
	count = min(count, scanMaxKeys)
	c.db.shards.ascendPrefix(shard.ID(n), shard.ID(n), nil, func(it item) bool {
		if keys == count || len(found) > scanMaxReply || c.open || !c.spend(workVisit) {
			return false
		}
		if c.alive(it.expiry()) && c.spend(2*workReply*len(it.key())) {
			found = resp.AppendBulk(found, it.key())
			keys++
		}
		return true
	})
	c.out = append(resp.AppendArray(c.out, int(keys)), found...)
}
