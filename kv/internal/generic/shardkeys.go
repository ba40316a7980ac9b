package generic

import (
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// clusterSubcommands are the subcommands of CLUSTER that need the state. The
// server has the others. They are queries about the keys of one served shard,
// which clients call a slot.
var clusterSubcommands = command.Group("cluster", []command.Entry{
	{Name: "countkeysinslot", Arity: 3, Flags: command.ReadOnly | command.Stale, Run: countKeysInShard,
		Syntax: "#slot",
		Since:  "3.0.0", Complexity: "O(N) where N is the number of keys that have expired and are not yet removed.", Summary: "Return the number of local keys in the specified hash slot"},
	{Name: "getkeysinslot", Arity: 4, Flags: command.ReadOnly | command.Stale, Run: keysInShard, Reply: command.ManyValues,
		Syntax: "#slot #count", Tips: "nondeterministic_output",
		Since: "3.0.0", Complexity: "O(N) where N is the number of requested keys", Summary: "Return local key names in the specified hash slot"},
})

// countKeysInShard implements CLUSTER COUNTKEYSINSLOT shard. The reply is 0 for
// a shard of another group.
func countKeysInShard(c *command.Call) {
	n, ok := c.Integer(2)
	if !ok {
		return
	}
	if n < 0 || n >= shard.Count {
		c.Fail(command.ErrShard)
		return
	}
	if c.Checking() {
		return
	}
	keys := 0
	if d := c.DB.Shards[n]; d != nil {
		expired := 0
		d.AscendExpired(c.Now, func(d keyspace.Deadline) bool { return uncount(c, d, &expired) })
		d.AscendLapsing(c.Now, uncountEmptied(c, &expired))
		keys = d.Items.Len() - expired
	}
	c.Out = resp.AppendInt(c.Out, int64(keys))
}

// keysInShard implements CLUSTER GETKEYSINSLOT shard count. It returns the
// first keys, within the limits of SCAN.
func keysInShard(c *command.Call) {
	n, ok := c.Integer(2)
	if !ok {
		return
	}
	count, ok := c.Integer(3)
	if !ok {
		return
	}
	if n < 0 || n >= shard.Count || count < 0 {
		c.Fail(command.ErrShardOrCount)
		return
	}
	if c.Checking() {
		return
	}
	var found []byte // encoded
	keys := int64(0)
	count = min(count, value.ScanMaxKeys)
	visit := func(it keyspace.Item) bool {
		if keys == count || len(found) > value.ScanMaxReply || c.MustRetry || !c.Spend(work.Visit) {
			return false
		}
		if c.Exists(it) && c.Spend(2*work.Reply*len(it.Key())) {
			found = resp.AppendBulk(found, it.Key())
			keys++
		}
		return true
	}
	if d := c.DB.Shards[n]; d != nil {
		d.Items.Ascend(visit)
	}
	c.Out = append(resp.AppendArray(c.Out, int(keys)), found...)
}
