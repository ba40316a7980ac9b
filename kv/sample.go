package kv

import "math"

const errCountRange = "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"

// sample returns random indexes below n. A positive count gives up to that many distinct
// ones. A negative count gives exactly that many, with repeats. The budget covers a seek for
// each index.
func (v *collection) sample(n int, count int64) []int {
	size := int(min(max(count, -count), math.MaxInt32))
	if count > 0 || n == 0 {
		size = min(size, n)
	}
	if !v.c.spend(size * (workEntry + min(n*workStep, v.scaled(workSeek)))) {
		return nil
	}
	indexes, chance := make([]int, size), v.c.chance()
	moved := map[int]int{} // a shuffle of 0 to n-1, as the distance of each number from its place
	for i := range indexes {
		switch {
		case count < 0:
			indexes[i] = chance.IntN(n)
		case size == n:
			indexes[i] = i
		default:
			j := i + chance.IntN(n-i)
			indexes[i], moved[j] = j+moved[j], i+moved[i]-j
		}
	}
	return indexes
}

// sampleOptions parses the arguments "key [count [option]]" of HRANDFIELD and its
// relatives. The count is 1 by default.
func (c *call) sampleOptions(option string) (count int64, with, ok bool) {
	if len(c.args) == 2 {
		return 1, false, true
	}
	if count, ok = c.integer(2); !ok {
		return 0, false, false
	}
	switch with = len(c.args) > 3; {
	case count == math.MinInt64:
		c.fail(errCountRange)
	case len(c.args) > 4 || with && !is(c.args[3], option):
		c.fail(errSyntax)
	case with && max(count, -count) > math.MaxInt64/2:
		c.fail("ERR value is out of range")
	default:
		return count, with, true
	}
	return 0, false, false
}

// randomNames returns HRANDFIELD key [count [WITHVALUES]] or SRANDMEMBER key [count].
func randomNames(kind Type) func(*call) {
	return func(c *call) {
		if kind == TypeSet && len(c.args) > 3 {
			c.fail(errSyntax)
			return
		}
		count, values, ok := c.sampleOptions("WITHVALUES")
		if !ok || c.checking() {
			return
		}
		d := c.dictionary(c.args[1], kind)
		indexes := d.sample(d.len(), count)
		if len(c.args) > 2 {
			c.array(len(indexes))
		} else if len(indexes) == 0 {
			c.null()
		}
		for _, i := range indexes {
			if e := d.entries.At(i); values {
				c.array(2)
				c.bytes(d.name(e))
				c.bytes(e.Value)
			} else {
				c.bytes(d.name(e))
			}
		}
	}
}
