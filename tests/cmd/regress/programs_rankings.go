package main

// Leaderboards, counters and the like. Their replies follow from seeded scores, so most are left to the releases.
var rankingPrograms = []program{
	{name: "leaderboard-scores", on: leader | proxy | fullNode, run: func(a *app) {
		c, chance := a.connect(), dice()
		for range 10 {
			c.do(each(50, func(int) commands {
				player := key("player", chance.IntN(300))
				return join(cmd("ZINCRBY board", chance.IntN(100), player), cmd("ZREVRANK board", player), cmd("ZREVRANGE board 0 9 WITHSCORES"))
			}))
		}
	}},
	{name: "leaderboard-of-the-week", on: leader, run: func(a *app) {
		c, chance := a.connect(), dice()
		days := keys("day", 0, 7)
		for _, day := range days {
			c.do(each(3000, func(i int) commands { return cmd("ZADD", day, chance.IntN(1000), key("player", i)).gets(1) }))
		}
		a.measure()
		for page := range 10 {
			c.do(cmd("ZUNIONSTORE week 7", days).gets(3000), cmd("ZREVRANGE week", 50*page, 50*page+49, "WITHSCORES"))
		}
	}},
	{name: "unique-visitors", on: leader | follower, run: func(a *app) {
		c, chance := a.connect(), dice()
		for range 200 {
			visitor := chance.IntN(40)
			c.do(cmd("PFADD visitors", visitor))
			c.do(cmd("SETBIT active", visitor, 1))
		}
		c.do(cmd("PFCOUNT visitors"), cmd("BITCOUNT active"))
	}},
	{name: "timeline-fan-out", on: leader | fullNode, run: func(a *app) {
		c := a.connect()
		for post := range 20 {
			c.do(each(300, func(i int) commands {
				return join(cmd("LPUSH", key("feed", i), post).gets(min(post, 10)+1), cmd("LTRIM", key("feed", i), 0, 9).gets("OK"))
			}))
		}
		c.do(cmd("LRANGE feed:7 0 -1"))
	}},
	{name: "nearby-drivers", on: follower, run: func(a *app) {
		c, chance := a.connect(), dice()
		for range 30 {
			c.do(each(100, func(i int) commands { return cmd("GEOADD drivers", 13+chance.Float64(), 52+chance.Float64(), i) }))
			c.do(cmd("GEOSEARCH drivers FROMLONLAT 13.5 52.5 BYRADIUS 30 km ASC COUNT 5"))
		}
	}},
	{name: "audience-between-writes", on: node | proxy, run: func(a *app) {
		// The callers of a process share one connection, so a long read stands between two writes. No time limit applies to a read.
		const visitors, step = 100_000, 10_000
		c := a.connect()
		for first := 0; first < 2*visitors; first += step {
			c.do(cmd("SADD", key("visitors", first/visitors), keys("v", first, step)).gets(step))
		}
		a.configure("command-time-limit", "20")
		a.measure()
		c.do(cmd("INCR hits").gets(1), cmd("ZUNION 2 visitors:0 visitors:1").gets(ofLength(2*visitors)), cmd("INCR hits").gets(2))
	}},
}
