package legacy

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"diskv/internal/redis/resp"
	"diskv/shard"
)

const (
	errNotInteger = "ERR value is not an integer or out of range"
	errNotFloat   = "ERR value is not a valid float"
	errNotFinite  = "ERR increment would produce NaN or Infinity"
	errOverflow   = "ERR increment or decrement would overflow"
	errNoSuchKey  = "ERR no such key"
	errTooLarge   = "ERR string exceeds maximum allowed size (max-value-bytes)"
)

// options are those of SET and GETEX.
type options struct {
	nx, xx, get, keep, persist bool

	unit string // EX, PX, EXAT or PXAT; empty without a time
	time []byte
}

// options reads the options from an argument on.
func (c *call) options(from int) (o options) {
	for i := from; i < len(c.args); i++ {
		switch w := word(c.args[i]); {
		case w == "NX":
			o.nx = true
		case w == "XX":
			o.xx = true
		case w == "GET":
			o.get = true
		case w == "KEEPTTL":
			o.keep = true
		case w == "PERSIST":
			o.persist = true
		case i+1 < len(c.args) && (w == "EX" || w == "PX" || w == "EXAT" || w == "PXAT"):
			i++
			o.unit, o.time = w, c.args[i]
		default:
			c.malformed = true
		}
	}
	return o
}

// date converts a time in a unit to ms since the Unix epoch. It fails if that is out of range.
func (c *call) date(n int64, unit string) (ms int64, ok bool) {
	ok = true
	if unit == "EX" || unit == "EXAT" {
		ok = n <= math.MaxInt64/1000 && n >= math.MinInt64/1000
		n *= 1000
	}
	if unit == "EX" || unit == "PX" {
		ok = ok && n <= math.MaxInt64-c.now
		n += c.now
	}
	if !ok {
		c.failTime()
	}
	return n, ok
}

func (c *call) failTime() { c.fail(fmt.Sprintf("ERR invalid expire time in '%s' command", c.name)) }

// expiry returns the date in the options, or 0 without one. It fails for an invalid time.
func (c *call) expiry(o options) (ms int64, ok bool) {
	if o.unit == "" {
		return 0, true
	}
	n, ok := resp.ParseInt(o.time)
	switch {
	case !ok:
		c.fail(errNotInteger)
	case n <= 0:
		c.failTime()
	default:
		return c.date(n, o.unit)
	}
	return 0, false
}

// set is SET, SETEX, PSETEX and GETSET.
func (c *call) set(value []byte, o options) {
	if !c.fits(len(value)) {
		return
	}
	expiry, ok := c.expiry(o)
	if !ok {
		return
	}
	old := c.get(1)
	refused := o.nx && old != nil || o.xx && old == nil
	switch {
	case o.get:
		c.value(old)
	case refused:
		c.null()
	default:
		c.ok()
	}
	if o.keep && old != nil {
		expiry = old.expiry
	}
	if !refused {
		c.store(1, bytes.Clone(value), expiry)
	}
}

func setNX(c *call) {
	if !c.fits(len(c.args[2])) {
		return
	}
	absent := c.get(1) == nil
	if absent {
		c.store(1, bytes.Clone(c.args[2]), 0)
	}
	c.bool(absent)
}

func (c *call) mset(nx bool) {
	if len(c.args)%2 == 0 {
		c.malformed = true
		return
	}
	taken := false
	for i := 1; i < len(c.args); i += 2 {
		if !c.fits(len(c.args[i+1])) {
			return
		}
		taken = taken || nx && c.get(i) != nil
	}
	for i := 1; i < len(c.args) && !taken; i += 2 {
		c.store(i, bytes.Clone(c.args[i+1]), 0)
	}
	if nx {
		c.bool(!taken)
	} else {
		c.ok()
	}
}

func getDel(c *call) {
	c.value(c.get(1))
	c.remove(1)
}

// getEX checks its time only if the key exists.
func getEX(c *call) {
	o, it := c.options(2), c.get(1)
	if it == nil || o.unit == "" && !o.persist {
		c.value(it)
		return
	}
	if expiry, ok := c.expiry(o); ok {
		c.value(it)
		c.store(1, it.value, expiry)
	}
}

func appendValue(c *call) {
	value, expiry := c.content(1)
	if n := len(value) + len(c.args[2]); c.fits(n) {
		c.store(1, append(value, c.args[2]...), expiry)
		c.int(int64(n))
	}
}

func setRange(c *call) {
	offset, more := c.integer(2), c.args[3]
	value, expiry := c.content(1)
	switch {
	case offset < 0:
		c.malformed = true
	case len(more) == 0:
		c.int(int64(len(value)))
	case offset > int64(c.limit-len(more)):
		c.fail(errTooLarge)
	default:
		value = append(value, make([]byte, max(int(offset)+len(more)-len(value), 0))...)
		copy(value[offset:], more)
		c.store(1, value, expiry)
		c.int(int64(len(value)))
	}
}

// add is INCR, DECR, INCRBY and DECRBY.
func (c *call) add(n int64) {
	old, expiry, ok := int64(0), int64(0), true
	if it := c.get(1); it != nil {
		old, ok = resp.ParseInt(it.value)
		expiry = it.expiry
	}
	switch {
	case !ok:
		c.fail(errNotInteger)
	case n > 0 && old > math.MaxInt64-n, n < 0 && old < math.MinInt64-n:
		c.fail(errOverflow)
	default:
		c.store(1, strconv.AppendInt(nil, old+n, 10), expiry)
		c.int(old + n)
	}
}

func incrByFloat(c *call) {
	sum, ok := parseFloat(c.args[2])
	if !ok {
		c.malformed = true
		return
	}
	expiry := int64(0)
	if it := c.get(1); it != nil {
		old, isFloat := parseFloat(it.value)
		if !isFloat {
			c.fail(errNotFloat)
			return
		}
		sum, ok = addFloats(old, sum)
		expiry = it.expiry
	}
	if !ok || sum.IsInf() {
		c.fail(errNotFinite)
		return
	}
	if text := appendFloat(nil, sum); c.fits(len(text)) {
		c.store(1, text, expiry)
		c.bulk(text)
	}
}

// expire is EXPIRE and its variants, with the unit of SET for their time.
func (c *call) expire(unit string) {
	at, ok := c.date(c.integer(2), unit)
	if !ok {
		return
	}
	value, old := c.content(1)
	refused := c.get(1) == nil || c.has("NX") && old != 0 || c.has("XX") && old == 0 ||
		c.has("GT") && (old == 0 || at <= old) || c.has("LT") && old != 0 && at >= old
	switch {
	case refused:
	case at <= 0: // 0 would mean never
		c.remove(1)
	default:
		c.store(1, value, at)
	}
	c.bool(!refused)
}

func persist(c *call) {
	value, expiry := c.content(1)
	if expiry != 0 {
		c.store(1, value, 0)
	}
	c.bool(expiry != 0)
}

func del(c *call) {
	n := int64(0)
	for i := 1; i < len(c.args); i++ {
		if c.get(i) != nil {
			n++
		}
		c.remove(i)
	}
	c.int(n)
}

func (c *call) rename(nx bool) {
	it := c.get(1)
	if it == nil {
		c.fail(errNoSuchKey)
		return
	}
	taken := nx && c.get(2) != nil
	if !taken && it.key != string(c.args[2]) {
		c.store(2, it.value, it.expiry)
		c.remove(1)
	}
	if nx {
		c.bool(!taken)
	} else {
		c.ok()
	}
}

func copyKey(c *call) {
	it := c.get(1)
	copies := it != nil && (c.has("REPLACE") || c.get(2) == nil)
	if copies {
		c.store(2, bytes.Clone(it.value), it.expiry)
	}
	c.bool(copies)
}

// flush empties the served shards. It leaves frozen and arriving ones.
func flush(c *call) {
	for id := range shard.ID(shard.Count) {
		if c.s.takeOut(id).size() > 0 {
			c.s.removed[id] = c.s.slot
		}
	}
	c.ok()
}
