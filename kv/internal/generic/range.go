package generic

import (
	"bytes"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// Limits of one DISKV.RANGE, so that it does not delay other commands.
const (
	rangeDefaultLimit = 1000
	rangeMaxKeys      = 10_000  // visited keys
	rangeMaxReply     = 1 << 20 // bytes, after which it visits no further key
)

// rangeKeys implements DISKV.RANGE start end [LIMIT n] [REV]. It returns the
// keys of one hash tag from start to end, without end, in ascending or
// descending order, with their values. As in MGET, the value of a collection is null.
//
// The reply has two elements. The first is the key from which to continue, or
// null after the last key. The second alternates keys and values. It is a flat
// array in RESP3, too, because clients reorder maps.
func rangeKeys(c *command.Call) {
	o, ok := parseRangeOptions(c)
	if !ok || c.Checking() {
		return
	}
	start, end := c.Args[1], c.Args[2]
	// The tag comes from the bound that stays the same in each call. The other
	// one may be a key from which to continue, which is any key of the shard.
	tag := shard.Tag(end)
	if o.reverse {
		tag = shard.Tag(start)
	}
	var found []byte // encoded
	n, looked := 0, 0
	var next, last []byte
	visit := func(it keyspace.Item) bool {
		if n == o.limit || looked == rangeMaxKeys || len(found) > rangeMaxReply {
			next = it.Key()
			if o.reverse {
				next = last // it replaces end, which the range excludes
			}
			return false
		}
		looked++
		last = it.Key()
		if !c.Spend(work.Visit) {
			return false
		}
		if !bytes.Equal(shard.Tag(it.Key()), tag) {
			return true // another tag of the same shard
		}
		switch {
		case !c.Exists(it):
		case it.Kind() != keyspace.TypeString:
			if c.Spend(2 * work.Reply * len(it.Key())) {
				found, n = resp.AppendNull(resp.AppendBulk(found, it.Key())), n+1
			}
		case c.Spend(2*work.Reply*it.Length()) && c.Budget.Hold(2*it.Length()): // in found and in the reply
			it, ok := c.Load(it)
			if !ok {
				return false
			}
			found = command.AppendBulkHead(resp.AppendBulk(found, it.Key()), it.ValueLen())
			found, n = append(c.AppendRange(found, it, 0, it.ValueLen()), "\r\n"...), n+1
		}
		return !c.MustRetry
	}
	if d := c.DB.Shards[c.Shard]; d != nil {
		visitRange(d, start, end, o.reverse, visit)
	}
	c.Out = resp.AppendArray(c.Out, 2)
	if next == nil {
		c.Out = resp.AppendNull(c.Out)
	} else {
		c.Out = resp.AppendBulk(c.Out, next)
	}
	c.Out = c.Budget.Append(resp.AppendArray(c.Out, 2*n), found)
}

// visitRange calls visit with the items from start to end, without end, in
// ascending or descending order, until visit returns false.
func visitRange(d *keyspace.ShardData, start, end []byte, reverse bool, visit func(it keyspace.Item) bool) {
	if !reverse {
		d.Items.AscendRange(keyspace.At(start), keyspace.At(end), visit)
		return
	}
	d.Items.DescendLessOrEqual(keyspace.At(end), func(it keyspace.Item) bool {
		switch {
		case bytes.Compare(it.Key(), start) < 0:
			return false
		case bytes.Equal(it.Key(), end):
			return true
		}
		return visit(it)
	})
}

type rangeOptions struct {
	limit   int // on the keys in the reply
	reverse bool
}

// parseRangeOptions parses the options of DISKV.RANGE. If they are wrong, it fails
// the call and returns false.
func parseRangeOptions(c *command.Call) (o rangeOptions, ok bool) {
	o.limit = rangeDefaultLimit
	p := value.OptionsFrom(c, 3)
	for p.More() {
		switch {
		case p.Flag("REV"):
			o.reverse = true
		case p.Takes("LIMIT", 1):
			o.limit = int(min(p.IntegerFrom(1, command.ErrRangeLimit), rangeMaxKeys))
		default:
			p.Fail(command.ErrSyntax)
		}
	}
	return o, p.OK()
}
