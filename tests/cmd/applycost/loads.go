package main

import (
	"math/rand/v2"
	"strconv"
	"strings"

	"diskv/kv"
)

// A load is one request that clients repeat. Each has an empty store of its own.
type load struct {
	name string
	// request is a command, or those of a transaction, with a space between words.
	// A word may be a name of longWords. One that ends with # gets the request's random number.
	request []string
	// prepare is a command that runs first, as often as the request will, and with the same random numbers.
	prepare string
	batches int

	reads   bool // the request is a query, and stays out of the log
	counted bool // a member lets the store count the replies: see [kv.Command.OpensCount]
	blocked bool // another client waits in BLPOP for another key
}

const (
	set   = "SET key:# $value"
	lpush = "LPUSH list $value"

	// possibleNumbers is the range of a random number, as in valkey-benchmark -r 1000000.
	possibleNumbers = 1_000_000
)

var loads = []load{
	{name: "SET", request: []string{set}, batches: 800},
	{name: "SET/blocked", request: []string{set}, batches: 800, blocked: true},
	{name: "LPUSH", request: []string{lpush}, batches: 600, counted: true},
	{name: "LPUSH/blocked", request: []string{lpush}, batches: 600, counted: true, blocked: true},
	{name: "RPOP", request: []string{"RPOP list"}, prepare: lpush, batches: 600, counted: true},
	{name: "RPOP/blocked", request: []string{"RPOP list"}, prepare: lpush, batches: 600, counted: true, blocked: true},
	{name: "SET/expiry", request: []string{set + " EX 3600"}, batches: 400},
	{name: "GET", request: []string{"GET key:#"}, prepare: set, batches: 400, reads: true},
	{name: "DEL", request: []string{"DEL key:#"}, prepare: set, batches: 400},
	{name: "INCR", request: []string{"INCR counter:#"}, batches: 400},
	{name: "HSET", request: []string{"HSET hash field:# $value"}, batches: 400},
	{name: "SADD", request: []string{"SADD set member:#"}, batches: 400},
	{name: "ZADD", request: []string{"ZADD zset # member:#"}, batches: 300},
	{name: "XADD", request: []string{"XADD stream * field $value"}, batches: 300},
	{name: "script/limiter", request: []string{"EVAL $limiter 1 rate:# 100"}, batches: 200, counted: true},
	{name: "script/job", request: []string{`EVAL $job 0 {"to":"ann@example.org","attempts":3,"tags":["mail"]}`}, batches: 80, counted: true},
	{name: "multi/counter", request: []string{"INCR rate:#", "EXPIRE rate:# 60"}, batches: 200, counted: true},
	{name: "multi/job", request: []string{"HSET job:# data $value", "SADD queues mail", "LPUSH mail job:#"}, batches: 200, counted: true},
}

// longWords are the words that a request names with a dollar sign.
var longWords = map[string]string{
	"$value": strings.Repeat("v", 100),
	"$limiter": `local calls = redis.call('INCR', KEYS[1])
		if calls == 1 then redis.call('EXPIRE', KEYS[1], 60) end
		return calls <= tonumber(ARGV[1]) and 1 or 0`,
	"$job": `local job = cjson.decode(ARGV[1])
		job.id = redis.call('INCR', 'last-job')
		redis.call('HSET', 'job:' .. job.id, 'data', cjson.encode(job), 'attempts', job.attempts)
		redis.call('LPUSH', 'waiting', job.id)
		redis.call('ZADD', 'deadlines', job.id, job.id)
		redis.call('XADD', 'events', 'MAXLEN', '~', 10000, '*', 'added', job.id)
		return job.id`,
}

// A generator makes the arguments of a request, again and again. Two generators draw the same numbers.
type generator struct {
	commands [][]string
	random   *rand.Rand
}

func newGenerator(request ...string) *generator {
	g := &generator{random: rand.New(rand.NewPCG(1, 2))}
	for _, command := range request {
		g.commands = append(g.commands, strings.Fields(command))
	}
	return g
}

func (g *generator) next() [][]byte {
	number := strconv.Itoa(possibleNumbers + g.random.IntN(possibleNumbers)) // all have the same length
	commands := make([][][]byte, len(g.commands))
	for i, words := range g.commands {
		for _, word := range words {
			commands[i] = append(commands[i], expand(word, number))
		}
	}
	if len(commands) == 1 {
		return commands[0]
	}
	return kv.TransactionArgs(commands[0][1], nil, commands)
}

func expand(word, number string) []byte {
	if long, ok := longWords[word]; ok {
		return []byte(long)
	}
	if prefix, ok := strings.CutSuffix(word, "#"); ok {
		return []byte(prefix + number)
	}
	return []byte(word)
}
