package main

// share sends the operations of many callers over one connection, as ioredis, Lettuce and StackExchange.Redis do.
func share(c *client, operation func(i int) commands) {
	const pipelines, depth = 6, 100
	for range pipelines {
		c.do(each(depth, operation))
	}
}

var pipelinePrograms = []program{
	{name: "shared-get-and-set", on: leader | follower | proxy | fullNode, run: func(a *app) {
		chance := dice()
		share(a.connect(), func(i int) commands {
			name := key("k", chance.IntN(200))
			if chance.IntN(2) == 0 {
				return cmd("SET", name, value(i, 100))
			}
			return cmd("GET", name)
		})
	}},
	{name: "shared-transactions", on: leader | proxy, run: func(a *app) {
		share(a.connect(), func(i int) commands {
			return join(multi(cmd("INCR", key("limit", i)), cmd("EXPIRE", key("limit", i), 3600).gets(1)), cmd("GET", key("limit", i/2)))
		})
	}},
	{name: "shared-locks", on: follower | proxy, run: func(a *app) {
		c := a.connect()
		release := c.load(unlock)
		share(c, func(i int) commands {
			name := key("lock", i)
			return join(cmd("SET", name, "me", "NX", "PX", 600000).gets("OK"), cmd("GET config").gets(nil), cmd("EVALSHA", release, 1, name, "me").gets(1))
		})
	}},
	{name: "shared-set-and-publish", on: leader, run: func(a *app) {
		share(a.connect(), func(i int) commands { return join(pages("k", i, 1, 100), cmd("PUBLISH changes", i).gets(0)) })
	}},
	{name: "shared-push-and-pop", on: leader, run: func(a *app) {
		share(a.connect(), func(i int) commands {
			return join(cmd("LPUSH jobs", job(i)).gets(1), cmd("LLEN jobs").gets(1), cmd("RPOP jobs").gets(job(i)))
		})
	}},
	{name: "flush-buffers", on: follower | proxy, run: func(a *app) {
		c := a.connect()
		for i := range 30 {
			lines := values(i, 100, 1000)
			c.do(cmd("RPUSH buffer", lines).gets(100), cmd("LRANGE buffer 0 -1").gets(lines), cmd("DEL buffer").gets(1))
		}
	}},
	{name: "archive-documents", on: node, run: func(a *app) {
		const documents, size = 500, 400_000
		c := a.connect()
		for i := range documents {
			c.do(pages("document", i, 1, size))
		}
		a.measure()
		c.do(each(documents, func(i int) commands {
			return join(cmd("GET", key("document", i)).gets(value(i, size)), cmd("DEL", key("document", i)).gets(1))
		}))
	}},
}
