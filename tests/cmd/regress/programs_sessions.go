package main

import "strconv"

var sessionPrograms = []program{
	{name: "django-sessions", on: leader | proxy | fullFollower, run: func(a *app) {
		c := a.connect()
		for i := range 60 {
			name := key(":1:django.contrib.sessions.cache", i)
			c.do(cmd("EXISTS", name).gets(0))
			c.do(cmd("SET", name, value(i, 400), "NX", "EX", 1209600).gets("OK"))
			for range 4 {
				c.do(cmd("GET", name).gets(value(i, 400)))
			}
		}
	}},
	{name: "express-rolling-sessions", on: follower | fullProxy, run: func(a *app) {
		c := a.connect()
		c.do(each(50, func(i int) commands { return cmd("SET", key("sess", i), value(i, 300), "EX", 86400) }))
		for range 20 { // the requests of a process share one connection
			c.do(each(50, func(i int) commands {
				return join(cmd("GET", key("sess", i)).gets(value(i, 300)), cmd("EXPIRE", key("sess", i), 86400).gets(1))
			}))
		}
	}},
	{name: "spring-sessions", on: leader | proxy, run: func(a *app) {
		c := a.connect()
		for request := range 30 {
			c.do(each(20, func(i int) commands {
				name := key("spring:session", i)
				return join(cmd("HGETALL", name), cmd("HSET", name, "lastAccessedTime", request, "user", i),
					cmd("SADD", key("spring:expirations", request), name).gets(1), cmd("PEXPIRE", name, 2100000).gets(1))
			}))
		}
	}},
	{name: "php-locked-sessions", on: leader, run: func(a *app) {
		c := a.connect()
		c.do(cmd("SET PHPSESSID", value(0, 2000)))
		for i := range 50 {
			c.do(cmd("SET PHPSESSID_LOCK", i, "NX", "EX", 300).gets("OK"))
			c.do(cmd("GET PHPSESSID").gets(value(i, 2000)))
			c.do(cmd("SETEX PHPSESSID 1440", value(i+1, 2000)))
			c.do(cmd("EVAL", unlock, 1, "PHPSESSID_LOCK", i).gets(1))
		}
	}},
	{name: "one-time-tokens", on: follower | proxy, run: func(a *app) {
		c := a.connect()
		for i := range 60 {
			name := key("token", i)
			c.do(cmd("SET", name, i, "EX", 600))
			c.do(cmd("GET", name).gets(strconv.Itoa(i)), cmd("DEL", name).gets(1))
			c.do(cmd("GETDEL", name).gets(nil))
		}
	}},
}
