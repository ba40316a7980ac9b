package kv

import (
	"bytes"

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
	c.bytes(it.value())
}

// bytes appends a bulk string.
func (c *call) bytes(b []byte) {
	const head = 16 // for the length and the line ends
	if c.room(len(b) + head) {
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
		n = len(it.value())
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
	n := len(it.value()) + len(more)
	if !c.fits(n) {
		return
	}
	if ok {
		if !c.spend(c.appendWork(key, n, len(more))) {
			return
		}
		// The new bytes go after the part of the value that images know, if
		// there is room: see item.
		it.data, it.marked = append(it.data, more...), true
		c.put(it)
		c.budget.appended = it.key()
	} else {
		c.store(key, more, 0)
	}
	c.notify(stringEvents, "append", key)
	c.out = resp.AppendInt(c.out, int64(n))
}

// appendWork returns the work to append more bytes to a value, which then has n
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
	c.bytes(part(it.value(), start, end))
}

// part returns the bytes of b from start up to and including end.
func part(b []byte, start, end int64) []byte {
	if start < 0 && end < 0 && start > end {
		return nil
	}
	n := int64(len(b))
	if start < 0 {
		start = max(start+n, 0)
	}
	if end < 0 {
		end = max(end+n, 0)
	}
	end = min(end, n-1)
	if start > end {
		return nil
	}
	return b[start : end+1]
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
	n := int64(len(old.value()))
	if len(more) > 0 {
		if offset > int64(c.maxValue-len(more)) {
			c.fail(errValueTooLarge)
			return
		}
		n = max(n, offset+int64(len(more)))
		if !c.spend(workAgain + len(key) + int(n)) {
			return
		}
		it := newItemOf(TypeString, key, int(n), old.expiry())
		it.marked = true
		value := it.value()
		copy(value, old.value())
		copy(value[offset:], more)
		c.put(it)
		c.notify(stringEvents, "setrange", key)
	}
	c.out = resp.AppendInt(c.out, n)
}
