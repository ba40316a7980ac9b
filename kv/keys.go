package kv

import "diskv/internal/resp"

// del implements DEL key ..., and UNLINK, which is as quick here.
func del(c *call) {
	if c.checking() {
		return
	}
	n := int64(0)
	for _, key := range c.args[1:] {
		if c.del(key) {
			n++
		}
	}
	c.out = resp.AppendInt(c.out, n)
}

// exists implements EXISTS key ... A repeated key counts repeatedly.
func exists(c *call) {
	if c.checking() {
		return
	}
	n := int64(0)
	for _, key := range c.args[1:] {
		if _, ok := c.get(key); ok {
			n++
		}
	}
	c.out = resp.AppendInt(c.out, n)
}

// typeOf implements TYPE key.
func typeOf(c *call) {
	if c.checking() {
		return
	}
	name := "none"
	if it, ok := c.get(c.args[1]); ok {
		name = it.kind().String()
	}
	c.out = resp.AppendSimple(c.out, name)
}

// lastChange implements DISKV.SLOT key.
func lastChange(c *call) {
	if c.checking() {
		return
	}
	if it, found := c.get(c.args[1]); found {
		c.out = resp.AppendInt(c.out, int64(c.db.lastChange(it)))
	} else {
		c.out = resp.AppendNull(c.out)
	}
}
