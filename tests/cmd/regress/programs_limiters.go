package main

const (
	// countOrRetryAfter returns 0 for an allowed call, and otherwise the time until the window ends.
	countOrRetryAfter = `local used, left = tonumber(redis.call('GET', KEYS[1])) or 0, redis.call('PTTL', KEYS[1])
		if used >= tonumber(ARGV[1]) then return left end
		redis.call('INCR', KEYS[1])
		if left < 0 then redis.call('PEXPIRE', KEYS[1], 600000) end
		return 0`
	countOrRefuse = `if (tonumber(redis.call('GET', KEYS[1])) or 0) >= tonumber(ARGV[1]) then return 0 end
		if redis.call('INCR', KEYS[1]) == 1 then redis.call('EXPIRE', KEYS[1], 600) end
		return 1`
	// takeToken refills a bucket of 20 by one token for each 10 ticks of the client's clock.
	takeToken = `local state, now = redis.call('HMGET', KEYS[1], 'tokens', 'at'), tonumber(ARGV[1])
		local tokens = math.min(200, (tonumber(state[1]) or 200) + now - (tonumber(state[2]) or now))
		if tokens < 10 then return 0 end
		redis.call('HSET', KEYS[1], 'tokens', tokens - 10, 'at', now)
		redis.call('EXPIRE', KEYS[1], 600)
		return 1`
	// cellRate is GCRA on the server's clock, with one call an hour and a burst of 50.
	cellRate = `local now = tonumber(redis.call('TIME')[1])
		local due = math.max(tonumber(redis.call('GET', KEYS[1])) or now, now) + 3600
		if due - now > 50 * 3600 then return 0 end
		redis.call('SET', KEYS[1], due, 'EX', due - now)
		return 1`
)

var limiterPrograms = []program{
	{name: "rack-attack", on: leader | proxy | fullLeader, run: func(a *app) {
		c := a.connect()
		for i := range 100 {
			c.do(cmd("INCRBY throttle:ip 1").gets(i+1), cmd("EXPIRE throttle:ip 600").gets(1))
		}
	}},
	{name: "limiter-sliding-log", on: follower | proxy, run: func(a *app) {
		c := a.connect()
		for now := range 100 {
			c.do(multi(cmd("ZREMRANGEBYSCORE calls -inf", now-30), cmd("ZADD calls", now, now).gets(1),
				cmd("ZCARD calls").gets(min(now+1, 30)), cmd("EXPIRE calls 600")))
		}
	}},
	{name: "limiter-refuses", on: leader | follower | proxy, run: func(a *app) {
		c := a.connect()
		limit := c.load(countOrRefuse)
		for i := range 400 {
			c.do(cmd("EVALSHA", limit, 1, "limit:alice", 5).gets(oneIf(i < 5)))
		}
	}},
	{name: "limiter-with-retry-after", on: leader | proxy, run: func(a *app) {
		c := a.connect()
		limit := c.load(countOrRetryAfter)
		for range 5 {
			c.do(cmd("EVALSHA", limit, 1, "limit:alice", 5).gets(0))
		}
		for range 500 {
			c.do(cmd("EVALSHA", limit, 1, "limit:alice", 5).gets(positive))
		}
	}},
	{name: "limiter-token-bucket", on: leader | fullNode, run: func(a *app) {
		c := a.connect()
		take := c.load(takeToken)
		for now := range 300 {
			c.do(cmd("EVALSHA", take, 1, "bucket", now))
		}
	}},
	{name: "limiter-gcra", on: follower, run: func(a *app) {
		c := a.connect()
		limit := c.load(cellRate)
		for i := range 100 {
			c.do(cmd("EVALSHA", limit, 1, "rate:alice").gets(oneIf(i < 50)))
		}
	}},
}
