package kv

import (
	"bytes"

	"diskv/internal/resp"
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
func rangeKeys(c *call) {
	o, ok := c.rangeOptions()
	if !ok || c.checking() {
		return
	}
	start, end := c.args[1], c.args[2]
	// The tag comes from the bound that stays the same in each call. The other
	// one may be a key from which to continue, which is any key of the shard.
	tag := shard.Tag(end)
	if o.reverse {
		tag = shard.Tag(start)
	}
	var found []byte // encoded
	n, looked := 0, 0
	var next, last []byte
	visit := func(it item) bool {
		if n == o.limit || looked == rangeMaxKeys || len(found) > rangeMaxReply {
			next = it.key()
			if o.reverse {
				next = last // it replaces end, which the range excludes
			}
			return false
		}
		looked++
		last = it.key()
		if !c.spend(workVisit) {
			return false
		}
		if !bytes.Equal(shard.Tag(it.key()), tag) {
			return true // another tag of the same shard
		}
		switch {
		case !c.alive(it.expiry()):
		case it.kind() != TypeString:
			if c.spend(2 * workReply * len(it.key())) {
				found, n = resp.AppendNull(resp.AppendBulk(found, it.key())), n+1
			}
		case c.spend(2 * workReply * it.length()):
			found, n = resp.AppendBulk(resp.AppendBulk(found, it.key()), it.value()), n+1
		}
		return !c.open
	}
	if d := c.db.shards[c.shard]; d != nil {
		d.visitRange(start, end, o.reverse, visit)
	}
	c.out = resp.AppendArray(c.out, 2)
	if next == nil {
		c.out = resp.AppendNull(c.out)
	} else {
		c.out = resp.AppendBulk(c.out, next)
	}
	c.out = append(resp.AppendArray(c.out, 2*n), found...)
}

// visitRange calls visit with the items from start to end, without end, in
// ascending or descending order, until visit returns false.
func (d *shardData) visitRange(start, end []byte, reverse bool, visit func(it item) bool) {
	if !reverse {
		d.items.AscendRange(at(start), at(end), visit)
		return
	}
	d.items.DescendLessOrEqual(at(end), func(it item) bool {
		switch {
		case bytes.Compare(it.key(), start) < 0:
			return false
		case bytes.Equal(it.key(), end):
			return true
		}
		return visit(it)
	})
}

type rangeOptions struct {
	limit   int // on the keys in the reply
	reverse bool
}

// rangeOptions parses the options of DISKV.RANGE. If they are wrong, it fails
// the call and returns false.
func (c *call) rangeOptions() (o rangeOptions, ok bool) {
	o.limit = rangeDefaultLimit
	for i := 3; i < len(c.args); i++ {
		switch {
		case is(c.args[i], "REV"):
			o.reverse = true
		case is(c.args[i], "LIMIT") && i+1 < len(c.args):
			i++
			n, ok := c.integer(i)
			if !ok {
				return o, false
			}
			if n < 1 {
				c.fail(errRangeLimit)
				return o, false
			}
			o.limit = int(min(n, rangeMaxKeys))
		default:
			c.fail(errSyntax)
			return o, false
		}
	}
	return o, true
}
