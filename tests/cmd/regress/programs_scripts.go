package main

import (
	"crypto/sha1"
	"fmt"
	"strings"
)

// withHelpers returns a script of 16 kB. Libraries such as BullMQ paste their shared functions before each script.
func withHelpers(body string) string {
	var script strings.Builder
	for i := range 120 {
		fmt.Fprintf(&script, "local function field%d(hash, name) local found = redis.call('HGET', hash, name) "+
			"if found then return tonumber(found) end return %d end\n", i, i)
	}
	return script.String() + body
}

// callLargeScripts loads n scripts, and calls them 6,000 times in a random order.
func callLargeScripts(a *app, n int) {
	c, chance := a.connect(), dice()
	shas := make([]string, n)
	for i := range shas {
		shas[i] = c.load(withHelpers(fmt.Sprintf("return field%d(KEYS[1], 'count')", i)))
	}
	a.measure()
	for range 120 {
		c.do(each(50, func(int) commands {
			pick := chance.IntN(n)
			return cmd("EVALSHA", shas[pick], 1, "stats").gets(pick)
		}))
	}
}

const (
	credit = `return redis.call('INCR', KEYS[1])`

	stockLibrary = `#!lua name=stock
		redis.register_function('sell', function(keys) return redis.call('HINCRBY', keys[1], 'sold', 1) end)
		redis.register_function{function_name = 'sold', flags = {'no-writes'},
			callback = function(keys) return tonumber(redis.call('HGET', keys[1], 'sold')) end}`

	addToCart = `local cart = cjson.decode(redis.call('GET', KEYS[1]) or '[]')
		cart[#cart + 1] = {sku = ARGV[1], count = 1}
		redis.call('SET', KEYS[1], cjson.encode(cart))
		return #cart`

	sumScores = `local sum = 0
		for _, score in ipairs(redis.call('HVALS', KEYS[1])) do sum = sum + score end
		return sum`
)

var scriptPrograms = []program{
	{name: "ten-large-scripts", on: node | fullNode, run: func(a *app) { callLargeScripts(a, 10) }},
	{name: "ten-large-scripts-maxmemory", on: node, memory: 1024 * mib, run: func(a *app) {
		a.configure("maxmemory", "100mb")
		callLargeScripts(a, 10)
	}},
	{name: "transaction-of-two-scripts", on: node, run: func(a *app) {
		c := a.connect()
		store := c.load(withHelpers("return redis.call('HSET', KEYS[1], ARGV[1], 1)"))
		push := c.load(withHelpers("return redis.call('RPUSH', KEYS[1], ARGV[1])"))
		c.do(multi(each(2000, func(i int) commands {
			return join(cmd("EVALSHA", store, 1, "records", i).gets(1), cmd("EVALSHA", push, 1, "queue", i).gets(i+1))
		})))
	}},
	{name: "script-beside-generated-ones", on: node, run: func(a *app) {
		// ioredis sends the text of a script once, and then only its SHA. Another program writes its values into its scripts.
		c, other := a.connect(), a.connect()
		c.do(cmd("EVAL", credit, 1, "credits").gets(1))
		sha := fmt.Sprintf("%x", sha1.Sum([]byte(credit)))
		padding := "local row = {} " + strings.Repeat("row[#row + 1] = ARGV[1] ", 20)
		for round := range 30 {
			other.do(each(100, func(i int) commands {
				return cmd("EVAL", fmt.Sprint(padding, "return ", 100*round+i), 0).gets(100*round + i)
			}))
			c.do(multi(cmd("INCR debits").gets(round+1), cmd("EVALSHA", sha, 1, "credits").gets(round+2)))
		}
	}},
	{name: "scripts-loaded-at-each-start", on: leader | proxy, run: func(a *app) {
		loads := each(40, func(i int) commands { return cmd("SCRIPT LOAD", fmt.Sprint(bullAdd, " -- ", i)) })
		for _, c := range a.pool(20) {
			c.do(loads)
		}
	}},
	{name: "functions", on: leader | follower | proxy, run: func(a *app) {
		c := a.connect()
		c.do(cmd("FUNCTION LOAD REPLACE", stockLibrary).gets("stock"))
		for i := range 80 {
			c.do(cmd("FCALL sell 1 item").gets(i + 1))
			c.do(cmd("FCALL_RO sold 1 item").gets(i + 1))
		}
	}},
	{name: "script-edits-json", on: leader | fullNode, run: func(a *app) {
		c := a.connect()
		for round := range 40 {
			c.do(each(20, func(i int) commands {
				return cmd("EVAL", addToCart, 1, key("cart", i), key("sku", round)).gets(round + 1)
			}))
		}
	}},
	{name: "script-reads-a-report", on: follower | proxy, run: func(a *app) {
		c := a.connect()
		c.do(each(200, func(i int) commands { return cmd("HSET scores", i, 2) }))
		sum := c.load(sumScores)
		for range 200 {
			c.do(cmd("EVALSHA", sum, 1, "scores").gets(400))
		}
	}},
}
