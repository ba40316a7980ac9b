package generic

import (
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// bulkOverhead is the most bytes of a key in a reply besides its name.
const bulkOverhead = 10

// scan implements SCAN cursor [MATCH pattern] [COUNT n] [TYPE type]. It returns
// keys in the order of (shard, key), starting at the cursor. At feature level 0.1 a logged
// SCAN returns whole shards, because members remember different cursors.
func scan(c *command.Call) {
	o, ok := value.ParseScanOptions(c, 1, 0)
	if !ok || c.Checking() {
		return
	}
	var keys []byte // of the reply, encoded
	n, looked := 0, int64(0)
	next := uint64(0)
	last := shard.ID(0)
	from, key := c.Env.Position(c, o.Cursor)
	wholeShards := c.Logged && !c.Has(release.LoggedCursors)
	g := work.Glob{Pattern: o.Pattern, Budget: c.Budget}
	c.DB.Ascend(from, key, func(id shard.ID, it keyspace.Item) bool {
		if (looked >= o.Count || len(keys) > o.MaxBytes) && (id != last || !wholeShards) {
			if id != last {
				next = uint64(id) // the start of that shard
			} else {
				next = c.Env.Cursor(c, id, it.Key())
			}
			return false
		}
		looked++
		last = id
		if !c.Spend(work.Visit) {
			return false
		}
		// A key that expires between log time and now would leave the answer of
		// a look-up open. SCAN promises nothing about keys that change while it
		// runs.
		if !c.Listed(it) {
			return true
		}
		if (!o.Typed || it.Kind() == o.Kind) && (o.Pattern == nil || g.Match(it.Key())) {
			c.Spend(2 * work.Reply * len(it.Key()))
			size := len(it.Key()) + bulkOverhead
			if !c.Budget.Hold(2 * size) { // here and in the reply
				return false
			}
			keys = resp.AppendBulk(c.Budget.Grow(keys, size), it.Key())
			n++
		}
		return true
	})
	reached := shard.Count
	if next != 0 {
		reached = int(next % shard.Count)
	}
	c.Spend(walkWork(c, work.Skip, reached-int(from)))
	c.Out = resp.AppendArray(c.Out, 2)
	c.Out = resp.AppendBulkString(c.Out, strconv.FormatUint(next, 10))
	c.Out = resp.AppendArray(c.Out, n)
	c.Out = c.Budget.Append(c.Out, keys)
}
