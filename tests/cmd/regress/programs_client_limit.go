package main

import (
	"time"

	"diskv/tests/support/process"
)

// atClientLimit runs a part of a program while no member takes another client, as after a leak of connections.
func atClientLimit(a *app, part func()) {
	var operators []*client
	for _, m := range a.stage.group.Members {
		c := a.dial(m.Addr)
		c.do(cmd("CONFIG SET maxclients 1").gets("OK"))
		operators = append(operators, c)
	}
	part()
	for _, c := range operators { // the measurement needs connections
		c.do(cmd("CONFIG SET maxclients 10000").gets("OK"))
	}
}

var clientLimitPrograms = []program{
	{name: "maxclients-pool", on: node | follower, run: func(a *app) {
		pool := a.pool(10)
		pool[0].do(cmd("SET requests 0"))
		atClientLimit(a, func() {
			for i := range 100 { // the pool tries to grow, and then uses the connections that it has
				extra := a.connect()
				extra.do(cmd("PING").gets(refusal("ERR max number of clients")))
				extra.close()
				pool[i%len(pool)].do(cmd("INCR requests").gets(i + 1))
			}
		})
	}},
	{name: "maxclients-impatient-neighbours", on: proxy, run: func(a *app) {
		worker := a.connect()
		worker.do(cmd("SET done 0"))
		worker.timeout = 5 * time.Second // no failover takes as long
		atClientLimit(a, func() {
			var neighbours []*client
			for i := range 10 { // more than the spare connections of the proxy
				c := a.connect()
				c.send(cmd("SET", key("page", i), "cached"))
				neighbours = append(neighbours, c)
			}
			process.Sleep(a.ctx, 500*time.Millisecond) // their timeout
			for _, c := range neighbours {
				c.close()
			}
			process.Sleep(a.ctx, 200*time.Millisecond) // nothing shows that the proxy has noticed
			for i := range 100 {
				worker.do(cmd("INCR done").gets(i + 1))
			}
		})
	}},
}
