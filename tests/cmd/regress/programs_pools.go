package main

import "slices"

var poolPrograms = []program{
	{name: "pool-of-5000", on: node | fullNode, run: func(a *app) {
		for some := range slices.Chunk(a.pool(5000), 50) {
			a.burst(some, func(i int) commands { return pages("k", i, 1, 1000) })
		}
	}},
	{name: "pool-of-500", on: follower | proxy, run: func(a *app) {
		a.burst(a.pool(500), func(i int) commands {
			return join(pages("k", i, 1, 1000), cmd("GET", key("k", i)).gets(value(i, 1000)))
		})
	}},
	{name: "pipelines-beside-idle-pools", on: fullNode, run: func(a *app) {
		a.pool(3000)
		workers := a.pool(50)
		a.measure()
		for range 2 {
			a.burst(workers, func(i int) commands { return pages("k", 1000*i, 1000, 50) })
		}
	}},
	{name: "pipelines-of-200-clients", on: node | fullNode, run: func(a *app) {
		a.burst(a.pool(200), func(i int) commands {
			return each(15, func(k int) commands {
				id := 15*i + k
				return join(pages("k", id, 1, 8000), cmd("GET", key("k", id)).gets(value(id, 8000)), cmd("DEL", key("k", id)).gets(1))
			})
		})
	}},
	{name: "waiting-workers", on: node | fullNode, run: func(a *app) {
		workers := a.pool(2000)
		wait := cmd("BRPOP urgent default 60").gets(list("default", present))
		for _, c := range workers {
			c.send(wait)
		}
		a.awaitBlocked(len(workers))
		producer := a.connect()
		producer.do(cmd("LPUSH default", values(0, len(workers), 100)).gets(len(workers)))
		for _, c := range workers {
			c.receive(wait)
		}
		producer.do(cmd("LLEN default").gets(0))
	}},
	{name: "connection-for-each-request", on: leader | proxy, run: func(a *app) {
		for i := range 150 { // as PHP does without persistent connections
			c := a.connect()
			c.do(cmd("SELECT 1"), cmd("CLIENT SETINFO LIB-NAME phpredis"))
			c.do(cmd("INCR requests").gets(i + 1))
			c.close()
		}
	}},
}
