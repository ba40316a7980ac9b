package kv

import (
	"bytes"
	"math"

	"diskv/internal/resp"
)

// rename implements RENAME key newkey. The new key has the old time to live.
func rename(c *call) {
	if c.checking() {
		return
	}
	it, found := c.get(c.args[1])
	if !found {
		c.fail(errNoSuchKey)
		return
	}
	c.rename(it)
	c.ok()
}

// renameNX implements RENAMENX key newkey.
func renameNX(c *call) {
	if c.checking() {
		return
	}
	it, found := c.get(c.args[1])
	if !found {
		c.fail(errNoSuchKey)
		return
	}
	_, taken := c.get(c.args[2])
	if !taken {
		c.rename(it)
	}
	c.yes(!taken)
}

// rename moves an item to the key in the second argument.
func (c *call) rename(it item) {
	if to := c.args[2]; !bytes.Equal(to, it.key()) {
		c.storeAs(it.kind, to, it.value(), it.expiry)
		c.remove(it.key())
		c.notify(genericEvents, "rename_from", it.key())
		c.notify(genericEvents, "rename_to", to)
	}
}

// copyKey implements COPY source destination [DB n] [REPLACE]. The copy has the
// same time to live.
func copyKey(c *call) {
	replace, ok := c.copyOptions()
	if !ok {
		return
	}
	from, to := c.args[1], c.args[2]
	if bytes.Equal(from, to) {
		c.fail(errSameKey)
		return
	}
	if c.checking() {
		return
	}
	it, found := c.get(from)
	if found && !replace {
		_, taken := c.get(to)
		found = !taken
	}
	if found {
		c.storeAs(it.kind, to, it.value(), it.expiry)
		c.notify(genericEvents, "copy_to", to)
	}
	c.yes(found)
}

// copyOptions parses the options of COPY. If they are wrong, it fails the call
// and returns false.
func (c *call) copyOptions() (replace, ok bool) {
	for i := 3; i < len(c.args); i++ {
		switch {
		case is(c.args[i], "REPLACE"):
			replace = true
		case is(c.args[i], "DB") && i+1 < len(c.args):
			i++
			n, ok := resp.ParseInt(c.args[i])
			switch {
			case !ok:
				c.fail(errNotInteger)
				return false, false
			case n < math.MinInt32 || n > math.MaxInt32:
				c.fail(errNotInt32)
				return false, false
			case n != 0:
				c.fail(errDBIndex)
				return false, false
			}
		default:
			c.fail(errSyntax)
			return false, false
		}
	}
	return replace, true
}
