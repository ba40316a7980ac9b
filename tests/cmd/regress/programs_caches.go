package main

// pages returns the writes of n values, with the keys that [keys] returns.
func pages(prefix string, first, n, size int) commands {
	return each(n, func(i int) commands { return cmd("SET", key(prefix, first+i), value(first+i, size)).gets("OK") })
}

// values returns the values of such writes.
func values(first, n, size int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = value(first+i, size)
	}
	return all
}

// mset returns such writes as one command.
func mset(prefix string, first, n, size int) commands {
	var words []string
	for i, name := range keys(prefix, first, n) {
		words = append(words, name, value(first+i, size))
	}
	return cmd("MSET", words).gets("OK")
}

// invalidations is the channel of CLIENT TRACKING REDIRECT.
const invalidations = "__redis__:invalidate"

// tracking returns a connection whose reads are tracked, and the one that gets their invalidations.
func tracking(a *app, options ...string) (reader, listener *client) {
	reader, listener = a.connect(), a.connect()
	id := listener.do(cmd("CLIENT ID").gets(positive)).Int
	listener.subscribe("SUBSCRIBE", invalidations)
	reader.do(cmd("CLIENT TRACKING ON REDIRECT", id, options).gets("OK"))
	return reader, listener
}

var cachePrograms = []program{
	{name: "cache-aside", on: leader | follower | fullProxy, run: func(a *app) {
		c, chance := a.connect(), dice()
		for range 400 {
			page := chance.IntN(80)
			if c.do(cmd("GET", key("view", page))).IsNull() {
				c.do(cmd("SET", key("view", page), value(page, 5000), "EX", 3600))
			}
		}
	}},
	{name: "django-cache-many", on: leader | fullFollower, run: func(a *app) {
		c := a.connect()
		for round := range 30 {
			names := keys(":1:row", 50*round, 50)
			c.do(multi(mset(":1:row", 50*round, 50, 500), each(50, func(i int) commands { return cmd("EXPIRE", names[i], 600).gets(1) })))
			c.do(cmd("MGET", names).gets(values(50*round, 50, 500)))
			c.do(cmd("DEL", names).gets(50))
		}
	}},
	{name: "rails-delete-matched", on: leader | proxy, run: func(a *app) {
		c := a.connect()
		c.do(pages("views", 0, 2000, 100), pages("other", 0, 2000, 100))
		a.measure()
		for cursor := "0"; ; {
			page := c.do(cmd("SCAN", cursor, "MATCH", "views:*", "COUNT", 1000).gets(ofLength(2)))
			found := page.Elems[1].Elems
			c.do(each(len(found), func(i int) commands { return cmd("UNLINK", string(found[i].Str)).gets(anything) }))
			cursor = string(page.Elems[0].Str)
			if cursor == "0" {
				break
			}
		}
		c.do(cmd("KEYS views:*").gets(ofLength(0)), cmd("EXISTS", keys("other", 0, 2000)).gets(2000))
	}},
	{name: "laravel-cache-tags", on: follower, run: func(a *app) {
		c := a.connect()
		for range 3 {
			for i := range 25 {
				c.do(cmd("ZADD tag:users -1", key("user", i)).gets(1))
				c.do(cmd("SETEX", key("user", i), 3600, value(i, 1000)))
			}
			c.do(cmd("ZRANGE tag:users 0 -1").gets(ofLength(25)))
			c.do(cmd("DEL tag:users", keys("user", 0, 25)).gets(26))
		}
	}},
	{name: "cache-read-pipelines", on: follower | proxy | fullNode, run: func(a *app) {
		c := a.connect()
		c.do(pages("item", 0, 500, 200))
		a.measure()
		reads := each(500, func(i int) commands { return cmd("GET", key("item", i)).gets(value(i, 200)) })
		for range 100 {
			c.do(reads)
		}
	}},
	{name: "cache-turnover", on: fullNode | fullLeader, run: func(a *app) {
		c := a.connect()
		for round := range 40 {
			c.do(each(40, func(i int) commands {
				return cmd("SET", key("page", round, i), value(i, 12_000), "EX", 3600).gets("OK")
			}))
		}
	}},
	{name: "client-cache-invalidation", on: leader | follower | fullNode, run: func(a *app) {
		writer := a.connect()
		writer.do(pages("price", 0, 60, 10))
		reader, listener := tracking(a)
		for i, name := range keys("price", 0, 60) {
			reader.do(cmd("GET", name).gets(value(i, 10)))
			writer.do(cmd("SET", name, "changed"))
			listener.hear("message", invalidations, list(name))
		}
	}},
	{name: "client-cache-broadcast", on: follower, run: func(a *app) {
		writer := a.connect()
		_, listener := tracking(a, "BCAST", "PREFIX", "flag:")
		for _, name := range keys("flag", 0, 60) {
			writer.do(cmd("SET", name, "on"), cmd("INCR changes"))
			listener.hear("message", invalidations, list(name))
		}
	}},
	{name: "client-cache-rueidis", on: leader | proxy, run: func(a *app) {
		c := a.connect()
		c.do(pages("user", 0, 200, 100), cmd("HELLO 3").gets(present), cmd("CLIENT TRACKING ON OPTIN"))
		for i, name := range keys("user", 0, 200) {
			c.do(cmd("CLIENT CACHING YES"), multi(cmd("PTTL", name).gets(-1), cmd("GET", name).gets(value(i, 100))))
		}
	}},
	{name: "client-cache-250000-keys", on: node | fullNode, run: func(a *app) {
		const products, step = 250_000, 1000
		c := a.connect()
		for first := 0; first < products; first += step {
			c.do(mset("product", first, step, 8))
		}
		a.measure()
		reader, listener := tracking(a)
		for first := 0; first < products; first += step {
			reader.do(cmd("MGET", keys("product", first, step)).gets(values(first, step, 8)))
			listener.do(cmd("PING").gets(list("pong", ""))) // nothing has changed, so no invalidation may come first
		}
	}},
}
