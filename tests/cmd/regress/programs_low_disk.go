package main

import (
	"errors"
	"strconv"

	"diskv/tests/support/process"
)

const noSpace refusal = "MISCONF"

// onLowDisk restarts the members with a --min-free-bytes that no disk has, and returns a connection. That needs no small file
// system, and so no root. Such a disk is low, but never nearly full.
func onLowDisk(a *app) *client {
	a.stopMembers()
	a.startMembers("--min-free-bytes", strconv.Itoa(1<<60))
	c := a.connect()
	a.must(process.Await(a.ctx, "a low disk", func() error {
		if c.try(cmd("SET probe 1")).Err() == nil {
			return errors.New("writes still pass")
		}
		return nil
	}))
	a.measure()
	return c
}

var lowDiskPrograms = []program{
	{name: "low-disk-sidekiq", on: node | follower, run: func(a *app) {
		a.connect().do(enqueue("queue:default", 100))
		worker := onLowDisk(a)
		producer := a.connect()
		for i := range 100 {
			producer.do(cmd("LPUSH queue:default", job(100+i)).gets(noSpace))
			worker.do(cmd("BRPOP queue:critical queue:default 2").gets(list("queue:default", job(i))))
		}
	}},
	{name: "low-disk-bullmq", on: node, run: func(a *app) {
		c := a.connect()
		add, take, finish := c.load(bullAdd), c.load(bullTake), c.load(bullFinish)
		c.do(each(50, func(i int) commands { return cmd("EVALSHA", add, bullKeys, job(i+1)).gets(i + 1) }))
		c = onLowDisk(a)
		for id := 1; id <= 50; id++ {
			c.do(cmd("EVALSHA", add, bullKeys, job(50+id)).gets(noSpace))
			c.do(cmd("EVALSHA", take, bullKeys, "token").gets(list(id, job(id))))
			c.do(cmd("EVALSHA", finish, bullKeys, "token", id).gets(1))
		}
	}},
	{name: "low-disk-workers-with-tokens", on: node, run: func(a *app) {
		const jobs, step = 200, 50
		a.connect().do(cmd("RPUSH free", keys("token", 0, 10)), cmd("RPUSH jobs", values(0, jobs, 100)).gets(jobs))
		c := onLowDisk(a)
		for first := 0; first < jobs; first += step { // a list of tokens limits the concurrency
			c.do(each(step, func(i int) commands {
				return join(cmd("RPOPLPUSH free busy"), cmd("LPOP jobs").gets(value(first+i, 100)), cmd("RPOPLPUSH busy free"))
			}))
		}
	}},
	{name: "low-disk-retrying-scheduler", on: node, run: func(a *app) {
		schedule := a.connect().load(`return redis.call('ZADD', KEYS[1], redis.call('TIME')[1] + 60, ARGV[1])`)
		c := onLowDisk(a)
		for range 200 { // none of these may take space in the log
			c.do(cmd("EVALSHA", schedule, 1, "scheduled", value(0, 20_000)).gets(noSpace))
			c.do(cmd("LPOP due").gets(nil))
		}
	}},
	{name: "low-disk-cleanup", on: node, run: func(a *app) {
		a.connect().do(pages("report", 0, 300, 2000))
		c := onLowDisk(a)
		for i, name := range keys("report", 0, 100) {
			c.do(cmd("GET", name).gets(value(i, 2000)), cmd("UNLINK", name).gets(1))
		}
		c.do(cmd("DEL", keys("report", 100, 100)).gets(100))
		c.do(cmd("FLUSHDB").gets("OK"), cmd("DBSIZE").gets(0))
	}},
}
