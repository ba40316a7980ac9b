package kv

// take removes up to count members from one end, and saves the sorted set. It appends an
// array of pairs, or only the members and scores.
func (z *sortedSet) take(last bool, count int64, asArray bool) {
	from, to := window{count: count}.narrow(0, z.len(), last)
	if asArray {
		z.c.array(to - from)
	}
	for m := range z.ranks(from, to, last) {
		if asArray {
			z.c.array(2)
		}
		z.c.bytes(m.member)
		z.c.score(m.score)
	}
	if z.removeRanks(from, to); last {
		z.save("zpopmax")
	} else {
		z.save("zpopmin")
	}
}

// zpop returns ZPOPMIN or ZPOPMAX key [count].
func zpop(last bool) func(*call) {
	return func(c *call) {
		count, ok := c.optionalCount()
		if !ok || c.checking() {
			return
		}
		z, withCount := c.sortedSet(c.args[1]), len(c.args) > 2
		if !withCount {
			c.array(2 * min(z.len(), 1))
		}
		z.take(last, count, withCount)
	}
}

// bzpop returns BZPOPMIN or BZPOPMAX key ... timeout.
func bzpop(last bool) func(*call) {
	return func(c *call) {
		end := len(c.args) - 1
		if !c.timeout(end) || c.checking() {
			return
		}
		if v, ok := c.firstFilled(c.args[1:end], TypeZSet); ok {
			z := sortedSet{v}
			c.array(3)
			c.bytes(z.key)
			z.take(last, 1, false)
		}
	}
}

// zmpop implements ZMPOP and BZMPOP [timeout] numkeys key ... MIN|MAX [COUNT n].
func zmpop(c *call) {
	keys, last, count, ok := c.multiPop("MIN", "MAX")
	if !ok || c.checking() {
		return
	}
	if v, ok := c.firstFilled(keys, TypeZSet); ok {
		z := sortedSet{v}
		c.array(2)
		c.bytes(z.key)
		z.take(last, count, true)
	}
}
