package kv

import (
	"fmt"

	"diskv/internal/resp"
)

// setOptions are the options of SET key value and GETEX key.
type setOptions struct {
	nx, xx, get, keep, persist, ifEqual bool

	expected []byte // of IFEQ

	unit  string // of the given time: EX, PX, EXAT or PXAT; empty: no time
	given []byte
}

// allow reports whether the present state of a key meets the conditions.
func (o *setOptions) allow(old item, found bool) bool {
	if !found {
		return !o.xx && !o.ifEqual
	}
	return !o.nx && (!o.ifEqual || old.equals(o.expected))
}

// set implements SET key value [NX | XX | IFEQ old] [GET] [EX n | PX n | EXAT n | PXAT n | KEEPTTL].
func set(c *call) {
	o, ok := c.setOptions(3, false)
	if !ok {
		return
	}
	at, ok := c.timeOf("set", o.unit, o.given)
	if !ok || !c.fits(len(c.args[2])) || c.checking() {
		return
	}
	key := c.args[1]
	expiry, ok := c.expiry(at)
	if !ok {
		c.fail(badExpireTime("set"))
		return
	}
	var old item
	var found bool
	switch {
	case o.get || o.ifEqual:
		old, found = c.getString(key)
	case o.nx || o.xx || o.keep:
		old, found = c.get(key)
	}
	if o.get {
		c.bulk(old, found)
	}
	if !o.allow(old, found) {
		if !o.get {
			c.out = resp.AppendNull(c.out)
		}
		return
	}
	if o.keep {
		c.store(key, c.args[2], old.expiry())
		c.notify(stringEvents, "set", key)
	} else {
		c.assign(key, c.args[2], expiry)
	}
	if !o.get {
		c.ok()
	}
}

// setOptions parses the options of SET or GETEX, starting at argument from. If
// they are wrong, it fails the call and returns false. It does not parse the
// time yet.
func (c *call) setOptions(from int, getex bool) (o setOptions, ok bool) {
	for i := from; i < len(c.args); i++ {
		arg := c.args[i]
		// A client may give the same unit twice, and the later number counts.
		// Two different units are an error.
		free := func(word string) bool {
			return is(arg, word) && !o.keep && !o.persist && (o.unit == "" || o.unit == word)
		}
		switch {
		case is(arg, "NX") && !o.xx && !o.ifEqual && !getex:
			o.nx = true
			continue
		case is(arg, "XX") && !o.nx && !o.ifEqual && !getex:
			o.xx = true
			continue
		case is(arg, "GET") && !getex:
			o.get = true
			continue
		case is(arg, "KEEPTTL") && o.unit == "" && !getex:
			o.keep = true
			continue
		case is(arg, "PERSIST") && o.unit == "" && getex:
			o.persist = true
			continue
		case i+1 == len(c.args):
			c.fail(errSyntax)
			return o, false
		case is(arg, "IFEQ") && !o.nx && !o.xx && !o.ifEqual && !getex:
			i++
			o.ifEqual, o.expected = true, c.args[i]
			continue
		case free("EX"):
			o.unit = "EX"
		case free("PX"):
			o.unit = "PX"
		case free("EXAT"):
			o.unit = "EXAT"
		case free("PXAT"):
			o.unit = "PXAT"
		default:
			c.fail(errSyntax)
			return o, false
		}
		i++
		o.given = c.args[i]
	}
	return o, true
}

// timeOf parses the expiry of a command that sets a value. No unit means no
// expiry. If the time is wrong, it fails the call and returns false.
func (c *call) timeOf(command, unit string, given []byte) (at moment, ok bool) {
	if unit == "" {
		return moment{}, true
	}
	n, ok := resp.ParseInt(given)
	if !ok {
		c.fail(errNotInteger)
		return moment{}, false
	}
	ms, ok := millis(n, unit == "EX" || unit == "EXAT")
	if !ok || ms <= 0 {
		c.fail(badExpireTime(command))
		return moment{}, false
	}
	return moment{given: ms, relative: unit == "EX" || unit == "PX"}, true
}

func badExpireTime(command string) string {
	return fmt.Sprintf("ERR invalid expire time in '%s' command", command)
}

// setNX implements SETNX key value.
func setNX(c *call) {
	if !c.fits(len(c.args[2])) || c.checking() {
		return
	}
	_, found := c.get(c.args[1])
	if !found {
		c.assign(c.args[1], c.args[2], 0)
	}
	c.yes(!found)
}

// setEX implements SETEX key seconds value.
func setEX(c *call) { c.setFor("setex", "EX") }

// pSetEX implements PSETEX key milliseconds value.
func pSetEX(c *call) { c.setFor("psetex", "PX") }

// setFor sets a value with a time to live.
func (c *call) setFor(command, unit string) {
	at, ok := c.timeOf(command, unit, c.args[2])
	if !ok || !c.fits(len(c.args[3])) || c.checking() {
		return
	}
	expiry, ok := c.expiry(at)
	if !ok {
		c.fail(badExpireTime(command))
		return
	}
	c.assign(c.args[1], c.args[3], expiry)
	c.ok()
}

// getSet implements GETSET key value.
func getSet(c *call) {
	if !c.fits(len(c.args[2])) || c.checking() {
		return
	}
	old, found := c.getString(c.args[1])
	c.bulk(old, found)
	c.assign(c.args[1], c.args[2], 0)
}

// getDel implements GETDEL key.
func getDel(c *call) {
	if c.checking() {
		return
	}
	old, found := c.getString(c.args[1])
	c.bulk(old, found)
	c.del(c.args[1])
}

// delIfEqual implements DELIFEQ key value.
func delIfEqual(c *call) {
	if !c.checking() {
		old, found := c.getString(c.args[1])
		c.yes(found && old.equals(c.args[2]) && c.del(c.args[1]))
	}
}

// getEX implements GETEX key [EX n | PX n | EXAT n | PXAT n | PERSIST]. As in
// Redis, a wrong time is an error only if the key exists.
func getEX(c *call) {
	o, ok := c.setOptions(2, true)
	if !ok || c.checking() {
		return
	}
	it, found := c.getString(c.args[1])
	if !found || o.unit == "" && !o.persist {
		c.bulk(it, found)
		return
	}
	expiry := int64(0)
	if !o.persist {
		at, ok := c.timeOf("getex", o.unit, o.given)
		if !ok {
			return
		}
		if expiry, ok = c.expiry(at); !ok {
			c.fail(badExpireTime("getex"))
			return
		}
	}
	c.bulk(it, true)
	c.live(it, expiry)
}

// mset implements MSET key value ...
func mset(c *call) {
	if c.pairs("mset") && !c.checking() {
		c.storePairs()
		c.ok()
	}
}

// msetNX implements MSETNX key value ...
func msetNX(c *call) {
	if !c.pairs("msetnx") || c.checking() {
		return
	}
	for i := 1; i < len(c.args); i += 2 {
		if _, found := c.get(c.args[i]); found {
			c.yes(false)
			return
		}
	}
	c.storePairs()
	c.yes(true)
}

// msetEX implements MSETEX numkeys key value ... [NX | XX] [EX n | PX n | EXAT n |
// PXAT n | KEEPTTL]. It sets all keys or none.
func msetEX(c *call) {
	first, last, _ := c.spec.keyRange(c.args)
	if n, _ := resp.ParseInt(c.args[1]); n <= 0 {
		c.fail("ERR invalid numkeys value")
		return
	} else if last < first {
		c.fail("ERR wrong number of key-value pairs")
		return
	}
	o, ok := c.setOptions(last+2, false)
	if !ok {
		return
	}
	if o.get || o.ifEqual {
		c.fail(errSyntax)
		return
	}
	at, ok := c.timeOf("msetex", o.unit, o.given)
	for i := first; ok && i <= last; i += 2 {
		ok = c.fits(len(c.args[i+1]))
	}
	if !ok || c.checking() {
		return
	}
	expiry, ok := c.expiry(at)
	if !ok {
		c.fail(badExpireTime("msetex"))
		return
	}
	for i := first; ok && i <= last; i += 2 {
		ok = o.allow(c.get(c.args[i]))
	}
	for i := first; ok && i <= last; i += 2 {
		if o.keep {
			old, _ := c.get(c.args[i])
			c.store(c.args[i], c.args[i+1], old.expiry())
			c.notify(stringEvents, "set", c.args[i])
		} else {
			c.assign(c.args[i], c.args[i+1], expiry)
		}
	}
	c.yes(ok)
}

// pairs reports whether the arguments are keys and values. If not, it fails the
// call.
func (c *call) pairs(command string) bool {
	if len(c.args)%2 == 0 {
		c.fail(wrongArguments(command))
		return false
	}
	for i := 2; i < len(c.args); i += 2 {
		if !c.fits(len(c.args[i])) {
			return false
		}
	}
	return true
}

func (c *call) storePairs() {
	for i := 1; i < len(c.args); i += 2 {
		c.assign(c.args[i], c.args[i+1], 0)
	}
}
