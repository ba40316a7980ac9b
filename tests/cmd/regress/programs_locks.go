package main

import "strconv"

const (
	unlock = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0`
	extend = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('PEXPIRE', KEYS[1], ARGV[2]) end return 0`

	// Redisson counts the holds of an owner in a hash. It tells others how long to wait, and wakes them with a message.
	reentrantLock = `if redis.call('EXISTS', KEYS[1]) == 1 and redis.call('HEXISTS', KEYS[1], ARGV[1]) == 0 then
			return redis.call('PTTL', KEYS[1])
		end
		redis.call('HINCRBY', KEYS[1], ARGV[1], 1)
		redis.call('PEXPIRE', KEYS[1], 600000)`
	reentrantUnlock = `if redis.call('HINCRBY', KEYS[1], ARGV[1], -1) > 0 then return -1 end
		redis.call('DEL', KEYS[1])
		return redis.call('PUBLISH', KEYS[2], 0)`

	acquirePermit = `redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', ARGV[1] - 1000)
		if redis.call('ZCARD', KEYS[1]) >= 10 then return 0 end
		return redis.call('ZADD', KEYS[1], ARGV[1], ARGV[1])`
)

var lockPrograms = []program{
	{name: "redlock", on: leader | follower | proxy | fullNode, run: func(a *app) {
		c := a.connect()
		release, renew := c.load(unlock), c.load(extend)
		for i := range 50 {
			c.do(cmd("SET lock", i, "NX", "PX", 600000).gets("OK"))
			c.do(cmd("EVALSHA", renew, 1, "lock", i, 600000).gets(1))
			c.do(cmd("EVALSHA", release, 1, "lock", i).gets(1))
		}
	}},
	{name: "lock-held-by-another", on: leader | proxy, run: func(a *app) {
		a.connect().do(cmd("SET lock owner PX 600000"))
		c := a.connect()
		for range 400 {
			c.do(cmd("SET lock rival NX PX 600000").gets(nil))
		}
	}},
	{name: "redisson-lock", on: leader | follower, run: func(a *app) {
		c, waiter := a.connect(), a.connect()
		lock, release := c.load(reentrantLock), c.load(reentrantUnlock)
		waiter.subscribe("SUBSCRIBE", "lock:channel")
		for range 40 {
			c.do(cmd("EVALSHA", lock, 1, "lock", "owner").gets(nil))
			c.do(cmd("EVALSHA", lock, 1, "lock", "rival").gets(positive))
			c.do(cmd("EVALSHA", release, 2, "lock", "lock:channel", "owner").gets(1))
			waiter.hear("message", "lock:channel", "0")
		}
	}},
	{name: "semaphore", on: leader, run: func(a *app) {
		c := a.connect()
		acquire := c.load(acquirePermit)
		for now := range 300 {
			c.do(cmd("EVALSHA", acquire, 1, "permits", now).gets(oneIf(now < 10)))
		}
	}},
	{name: "optimistic-locking", on: follower | proxy, run: func(a *app) {
		c, rival := a.connect(), a.connect()
		c.do(cmd("SET balance 0"))
		for i := range 50 {
			c.do(cmd("WATCH balance"), cmd("GET balance").gets(strconv.Itoa(2*i)))
			rival.do(cmd("INCR balance").gets(2*i + 1))
			c.do(multi(cmd("SET balance", 2*i+1)).gets(nil))
			c.do(cmd("WATCH balance"), cmd("GET balance").gets(strconv.Itoa(2*i+1)))
			c.do(multi(cmd("SET balance", 2*i+2).gets("OK")))
		}
	}},
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}
