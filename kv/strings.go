package kv

import (
	"bytes"
	"strconv"

	"diskv/internal/resp"
)

// get implements GET key.
func get(c *call) {
	if c.checking() {
		return
	}
	it, ok := c.getString(c.args[1])
	c.bulk(it, ok)
}

// bulk appends the value of an item, or null if there is none.
func (c *call) bulk(it item, ok bool) {
	if !ok {
		c.out = resp.AppendNull(c.out)
		return
	}
	c.substring(it, 0, it.valueLen())
}

// bulkFrame is room for the length and the line ends of a bulk string.
const bulkFrame = 16

// substring appends a range of a string.
func (c *call) substring(it item, from, to int) {
	if !it.paged() {
		c.bytes(it.flat()[from:to])
	} else if c.room(to - from + bulkFrame) {
		c.out = append(strconv.AppendInt(append(c.out, '$'), int64(to-from), 10), "\r\n"...)
		c.out = append(it.appendRange(c.out, from, to), "\r\n"...)
	}
}

// bytes appends a bulk string.
func (c *call) bytes(b []byte) {
	if c.room(len(b) + bulkFrame) {
		c.out = resp.AppendBulk(c.out, b)
	}
}

// strlen implements STRLEN key.
func strlen(c *call) {
	if c.checking() {
		return
	}
	n := 0
	if it, ok := c.getString(c.args[1]); ok {
		n = it.valueLen()
	}
	c.out = resp.AppendInt(c.out, int64(n))
}

// mget implements MGET key ... A value of another type counts as absent.
func mget(c *call) {
	if c.checking() {
		return
	}
	c.out = resp.AppendArray(c.out, len(c.args)-1)
	for _, key := range c.args[1:] {
		it, ok := c.get(key)
		c.bulk(it, ok && it.kind() == TypeString)
	}
}

// appendValue implements APPEND key value.
func appendValue(c *call) {
	if c.checking() {
		return
	}
	key, more := c.args[1], c.args[2]
	it, ok := c.getString(key)
	n := it.valueLen() + len(more)
	if !c.fits(n) {
		return
	}
	switch {
	case !ok:
		c.store(key, more, 0)
	case n > maxFlat:
		c.overwrite(key, it, n-len(more), more)
	case c.spend(c.appendWork(key, n, len(more))):
		c.put(item{it.piece.Append(more)})
		c.budget.appended = it.key()
	}
	c.notify(stringEvents, "append", key)
	c.out = resp.AppendInt(c.out, int64(n))
}

// appendWork returns the work to append more bytes to a flat value, which then has n
// bytes. Members differ in the free room after the value, so the value counts
// as copied. Only the first of several APPENDs in a row to one key counts in
// this way: the copy leaves room in proportion to its length.
func (c *call) appendWork(key []byte, n, more int) int {
	const copies = 8 // of a byte, while a value grows by a quarter at a time
	if c.budget.appended != nil && bytes.Equal(c.budget.appended, key) {
		return workAgain + copies*more
	}
	return workAgain + len(key) + n
}

// getRange implements GETRANGE key start end, and SUBSTR, its older name. It
// returns the bytes from start up to and including end. Negative positions
// count from the end.
func getRange(c *call) {
	start, ok := c.integer(2)
	if !ok {
		return
	}
	end, ok := c.integer(3)
	if !ok || c.checking() {
		return
	}
	it, _ := c.getString(c.args[1])
	from, to := stringRange(start, end, int64(it.valueLen()))
	if start < 0 && start > end {
		to = from
	}
	c.substring(it, int(from), int(to))
}

// stringRange is indexRange for n bytes or bits. Here an end before the first position counts
// as that position.
func stringRange(start, end, n int64) (from, to int64) {
	if start < 0 {
		start = max(start+n, 0)
	}
	if end < 0 {
		end = max(end+n, 0)
	}
	if end = min(end, n-1); start > end {
		return 0, 0
	}
	return start, end + 1
}

// setRange implements SETRANGE key offset value. Zero bytes fill a gap between
// the end of the old value and the offset.
func setRange(c *call) {
	offset, ok := c.integer(2)
	if !ok {
		return
	}
	if offset < 0 {
		c.fail(errOffset)
		return
	}
	if c.checking() {
		return
	}
	key, more := c.args[1], c.args[3]
	old, _ := c.getString(key)
	n := int64(old.valueLen())
	if len(more) > 0 {
		if offset > int64(c.maxValue-len(more)) {
			c.fail(errValueTooLarge)
			return
		}
		n = max(n, offset+int64(len(more)))
		c.overwrite(key, old, int(offset), more)
		c.notify(stringEvents, "setrange", key)
	}
	c.out = resp.AppendInt(c.out, n)
}
