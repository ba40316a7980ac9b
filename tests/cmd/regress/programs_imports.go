package main

var importPrograms = []program{
	{name: "import-pipe", on: leader | proxy | fullNode, run: func(a *app) {
		c := a.connect()
		c.do(pages("row", 0, 30_000, 100))
		c.do(cmd("GET row:29999").gets(value(29_999, 100)))
	}},
	{name: "import-hashes", on: follower | fullNode, run: func(a *app) {
		c := a.connect()
		for first := 0; first < 10_000; first += 500 {
			c.do(each(500, func(i int) commands {
				id := first + i
				return join(cmd("HSET", key("user", id), "name", value(id, 20), "city", id%50).gets(2), cmd("SADD", key("city", id%50), id).gets(1))
			}))
		}
		c.do(cmd("SCARD city:7").gets(200))
	}},
	{name: "import-mset", on: leader, run: func(a *app) {
		c := a.connect()
		for first := 0; first < 40_000; first += 2000 {
			c.do(mset("sku", first, 2000, 50))
		}
		c.do(cmd("MGET", keys("sku", 39_000, 1000)).gets(values(39_000, 1000, 50)))
	}},
	{name: "import-and-rename", on: follower, run: func(a *app) {
		c := a.connect()
		for version := range 5 {
			c.do(each(20, func(i int) commands { return cmd("SADD blocklist:new", keys("host", version+500*i, 500)).gets(500) }))
			c.do(cmd("RENAME blocklist:new blocklist"), cmd("SCARD blocklist").gets(10_000))
		}
	}},
	{name: "import-json", on: leader, run: func(a *app) {
		c := a.connect()
		for first := 0; first < 3000; first += 200 {
			c.do(each(200, func(i int) commands { return cmd("JSON.SET", key("doc", first+i), "$", job(first+i)).gets("OK") }))
		}
		c.do(cmd("JSON.GET doc:2999 $.args").gets("[[2999]]"))
	}},
	{name: "copy-with-dump", on: leader, run: func(a *app) {
		c := a.connect()
		c.do(each(100, func(i int) commands { return cmd("RPUSH", key("old", i), values(i, 50, 40)).gets(50) }))
		for i := range 100 {
			dump := c.do(cmd("DUMP", key("old", i)).gets(present))
			c.do(cmd("RESTORE", key("new", i), 0, string(dump.Str)), cmd("LRANGE", key("new", i), 0, -1).gets(values(i, 50, 40)))
		}
	}},
	{name: "import-36-mb-into-128-mib", on: node, memory: 128 * mib, run: func(a *app) { importRows(a, 36_000) }},
	{name: "import-56-mb-into-128-mib", on: node, memory: 128 * mib, run: func(a *app) { importRows(a, 56_000) }},
}

// importRows writes n values of 1 kB.
func importRows(a *app, n int) {
	c := a.connect()
	for first := 0; first < n; first += 200 {
		c.do(pages("k", first, 200, 1000))
	}
}
