package main

// Large values and large transactions. pipeline() of redis-py is a transaction by default, so imports send those unawares.
// Timing decides how many transactions of a burst are open at once. An empty member holds all of them, so its result is certain.
var largePrograms = []program{
	{name: "values-of-1-mb", on: follower | proxy | fullNode, run: func(a *app) {
		c := a.connect()
		for i := range 15 {
			c.do(pages("report", i, 1, 1_000_000))
			c.do(cmd("GET", key("report", i)).gets(value(i, 1_000_000)))
		}
	}},
	{name: "values-of-8-mb", on: node | fullNode, run: func(a *app) {
		a.burst(a.pool(8), func(i int) commands {
			return join(pages("model", i, 1, 8_000_000), cmd("GET", key("model", i)).gets(value(i, 8_000_000)))
		})
	}},
	{name: "replies-of-4-mb", on: node | fullNode, run: func(a *app) {
		clients := a.pool(16)
		clients[0].do(pages("tile", 0, 400, 10_000))
		read := cmd("MGET", keys("tile", 0, 400)).gets(values(0, 400, 10_000))
		a.burst(clients, func(int) commands { return read })
	}},
	{name: "scripts-return-2-mb", on: node | fullNode, run: func(a *app) {
		clients := a.pool(20)
		clients[0].do(pages("tile", 0, 100, 20_000))
		read := cmd("EVAL", "return redis.call('MGET', unpack(KEYS))", 100, keys("tile", 0, 100)).gets(values(0, 100, 20_000))
		a.burst(clients, func(int) commands { return read })
	}},
	{name: "append-to-a-log", on: leader, run: func(a *app) {
		c := a.connect()
		for i := range 100 {
			c.do(cmd("APPEND build:log", value(i, 10_000)).gets(10_000*(i+1)), cmd("GETRANGE build:log -10000 -1").gets(value(i, 10_000)))
		}
	}},
	{name: "transaction-of-5-mb", on: follower | proxy | fullNode, run: func(a *app) {
		a.connect().do(multi(pages("page", 0, 1000, 5000)))
	}},
	{name: "transactions-of-5-mb", on: node | fullNode, run: func(a *app) {
		a.burst(a.pool(8), func(i int) commands { return multi(pages("page", 1000*i, 1000, 5000)) })
	}},
	{name: "transactions-of-500-kb", on: node | fullNode, run: func(a *app) {
		// Each client reads its QUEUED replies before it sends EXEC, so all transactions are open at once.
		clients := a.pool(60)
		transaction := func(i int) commands { return multi(pages("page", 100*i, 100, 5000)) }
		a.burst(clients, func(i int) commands { return transaction(i)[:101] })
		a.burst(clients, func(i int) commands { return transaction(i)[101:] })
	}},
	{name: "transactions-of-counters", on: node | fullNode, run: func(a *app) {
		a.burst(a.pool(8), func(i int) commands {
			return multi(each(10_000, func(field int) commands { return cmd("HINCRBY", key("counters", i), field, 1).gets(1) }))
		})
	}},
	{name: "transaction-of-130000-fields", on: node | fullNode, run: func(a *app) {
		a.connect().do(multi(each(130_000, func(i int) commands { return cmd("HSET", key("h", i%1000), i, 1).gets(1) })))
	}},
	{name: "watch-1000-keys", on: node | fullNode, run: func(a *app) {
		a.burst(a.pool(40), func(i int) commands {
			return join(cmd("WATCH", keys("stock", 1000*i, 1000)).gets("OK"), multi(pages("stock", 1000*i, 10, 100)))
		})
	}},
}
