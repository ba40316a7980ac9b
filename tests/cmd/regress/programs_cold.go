package main

import (
	"diskv/tests/support/process"
)

// onColdValues stores data with values-on-disk, and restarts the members, after which no value is in memory. It returns a connection.
func onColdValues(a *app, data commands) *client {
	const ballast = `for i = 1, 72 do redis.call('SET', 'ballast:' .. i, ARGV[1]) end` // less than 32 MiB of data stays in memory
	a.configure("values-on-disk", "yes")
	c := a.connect()
	c.do(data)
	c.do(cmd("EVAL", ballast, 0, value(0, 500_000)).gets(nil))
	a.must(a.stage.group.Converged(a.ctx))
	for _, m := range a.stage.group.Members {
		a.dial(m.Addr).do(cmd("SAVE").gets("OK"))
	}
	a.stopMembers()
	a.startMembers()
	return a.connect()
}

// coldReads returns the number of values that the program's member has read from its disk, and that of all other members.
func coldReads(a *app) (own, others int64) {
	a.must(a.stage.group.Converged(a.ctx))
	for _, m := range a.stage.group.Members {
		if m.Addr == a.stage.addr {
			own = coldReadsOf(a, m)
		} else {
			others += coldReadsOf(a, m)
		}
	}
	return own, others
}

func coldReadsOf(a *app, m *process.Member) int64 {
	metrics, err := m.Get("/metrics")
	a.must(err)
	reads, err := numberAfter(metrics, "diskv_value_cold_reads_total ")
	a.must(err)
	return reads
}

// expectColdReads fails unless the program's member has read about n values from its disk, and the others hardly any.
func expectColdReads(a *app, n int64) {
	const few = 20
	if own, others := coldReads(a); own < n/2 || own > n+n/2+few || others > few {
		a.abort("%d cold reads at the program's member and %d at the others, in place of %d and none", own, others, n)
	}
}

var coldPrograms = []program{
	{name: "cold-sliding-sessions", on: follower, run: func(a *app) {
		c := onColdValues(a, pages("session", 0, 500, 8000))
		for first := 0; first < 500; first += 20 {
			c.do(each(20, func(i int) commands {
				name := key("session", first+i)
				return join(cmd("GET", name).gets(value(first+i, 8000)), cmd("EXPIRE", name, 7200).gets(1))
			}))
		}
		expectColdReads(a, 500)
	}},
	{name: "cold-page-reads", on: node, run: func(a *app) {
		c := onColdValues(a, pages("page", 0, 2000, 4000))
		for range 3 { // only the first round needs the disk
			for first := 0; first < 2000; first += 50 {
				c.do(cmd("MGET", keys("page", first, 50)).gets(values(first, 50, 4000)))
			}
		}
		expectColdReads(a, 2000)
	}},
	{name: "cold-cache-refresh", on: node, run: func(a *app) {
		c := onColdValues(a, pages("page", 0, 1000, 4000))
		for first := 0; first < 500; first += 10 { // none of these commands needs the old value
			c.do(cmd("TTL", key("page", first)).gets(-1), pages("page", first, 10, 3000), cmd("DEL", keys("page", 500+first, 10)).gets(10))
		}
		expectColdReads(a, 0)
	}},
	{name: "cold-carts", on: node | leader, run: func(a *app) {
		c := onColdValues(a, each(200, func(i int) commands { return cmd("HSET", key("cart", i), "items", value(i, 2000), "count", 0).gets(2) }))
		checkout := c.load(`redis.call('HINCRBY', KEYS[1], 'count', 1) return redis.call('HGET', KEYS[1], 'items')`)
		for i := range 100 {
			c.do(cmd("HINCRBY", key("cart", i), "count", 1).gets(1))
			c.do(cmd("EVALSHA", checkout, 1, key("cart", 100+i)).gets(value(100+i, 2000)))
		}
	}},
}
