package main

import "fmt"

// job returns a job as queue libraries serialize it.
func job(id int) string {
	return fmt.Sprintf(`{"class":"SendInvoice","queue":"default","args":[%d],"jid":"%024x","retry":true}`, id, id)
}

// enqueue returns the pushes of n jobs into an empty list, from whose right end they leave in order.
func enqueue(queue string, n int) commands {
	return each(n, func(i int) commands { return cmd("LPUSH", queue, job(i)).gets(i + 1) })
}

const (
	// popDue takes one job whose time has come, as the scheduler of Sidekiq does.
	popDue = `local due = redis.call('ZRANGE', KEYS[1], '-inf', ARGV[1], 'BYSCORE', 'LIMIT', 0, 1)[1]
		if due then redis.call('ZREM', KEYS[1], due) end
		return due`

	// These three follow a job of BullMQ through its keys: the counter, the waiting list, the active list and the events.
	bullAdd = `local id = redis.call('INCR', KEYS[1])
		redis.call('HSET', 'bull:job:' .. id, 'data', ARGV[1], 'opts', cjson.encode({attempts = 3}))
		redis.call('LPUSH', KEYS[2], id)
		redis.call('XADD', KEYS[4], 'MAXLEN', '~', 10000, '*', 'event', 'waiting', 'jobId', id)
		return id`
	bullTake = `local id = redis.call('RPOPLPUSH', KEYS[2], KEYS[3])
		if not id then return nil end
		redis.call('SET', 'bull:lock:' .. id, ARGV[1], 'PX', 600000)
		redis.call('XADD', KEYS[4], '*', 'event', 'active', 'jobId', id)
		return {tonumber(id), redis.call('HGET', 'bull:job:' .. id, 'data')}`
	bullFinish = `if redis.call('GET', 'bull:lock:' .. ARGV[2]) ~= ARGV[1] then return -1 end
		redis.call('DEL', 'bull:lock:' .. ARGV[2], 'bull:job:' .. ARGV[2])
		redis.call('XADD', KEYS[4], '*', 'event', 'completed', 'jobId', ARGV[2])
		return redis.call('LREM', KEYS[3], -1, ARGV[2])`

	// These two are the poll of a Laravel worker: it moves the delayed jobs that are due, and reserves the next job.
	laravelMigrate = `local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', ARGV[1])
		if #due > 0 then
			redis.call('ZREMRANGEBYRANK', KEYS[1], 0, #due - 1)
			redis.call('LPUSH', KEYS[2], unpack(due))
		end
		return #due`
	laravelReserve = `local job = redis.call('RPOP', KEYS[1])
		if job then redis.call('ZADD', KEYS[2], ARGV[1], cjson.decode(job).jid) end
		return job`
)

var bullKeys = []string{"4", "bull:id", "bull:wait", "bull:active", "bull:events"}

var queuePrograms = []program{
	{name: "sidekiq-enqueue", on: leader | follower | proxy | fullNode, run: func(a *app) {
		c := a.connect()
		for i := range 100 {
			c.do(multi(cmd("SADD queues default"), cmd("LPUSH queue:default", job(i)).gets(i+1)))
		}
	}},
	{name: "sidekiq-worker", on: leader | follower | proxy, run: func(a *app) {
		c := a.connect()
		c.do(enqueue("queue:default", 100))
		for i := range 100 {
			c.do(cmd("BRPOP queue:critical queue:default 2").gets(list("queue:default", job(i))))
		}
	}},
	{name: "sidekiq-scheduler", on: leader | proxy, run: func(a *app) {
		c := a.connect()
		c.do(each(20, func(i int) commands { return cmd("ZADD schedule", 20*i, job(i)) }))
		pop := c.load(popDue)
		for now := range 400 {
			poll := cmd("EVALSHA", pop, 1, "schedule", now).gets(nil)
			if now%20 == 0 {
				poll.gets(job(now / 20))
			}
			c.do(poll)
		}
	}},
	{name: "sidekiq-heartbeat", on: follower | fullNode, run: func(a *app) {
		c := a.connect()
		for i := range 60 {
			c.do(cmd("INCRBY stat:processed 7").gets(7*(i+1)), cmd("UNLINK host:work"), cmd("HSET host:work thread", job(i)))
			c.do(multi(cmd("SADD processes host"), cmd("EXISTS host"), cmd("HSET host busy 1 beat", i), cmd("EXPIRE host 600"), cmd("RPOP host-signals")))
		}
	}},
	{name: "bullmq-job", on: leader | follower | proxy | fullNode, run: func(a *app) {
		c := a.connect()
		add, take, finish := c.load(bullAdd), c.load(bullTake), c.load(bullFinish)
		for id := 1; id <= 50; id++ {
			c.do(cmd("EVALSHA", add, bullKeys, job(id)).gets(id))
			c.do(cmd("EVALSHA", take, bullKeys, "token").gets(list(id, job(id))))
			c.do(cmd("EVALSHA", finish, bullKeys, "token", id).gets(1))
		}
	}},
	{name: "bullmq-add-bulk", on: leader | proxy, run: func(a *app) {
		c := a.connect()
		add := c.load(bullAdd)
		c.do(each(2000, func(i int) commands { return cmd("EVALSHA", add, bullKeys, job(i)).gets(i + 1) }))
	}},
	{name: "celery-task", on: leader | proxy, run: func(a *app) {
		c := a.connect()
		for i := range 40 {
			result := key("celery-task-meta", i)
			c.do(cmd("LPUSH celery", job(i)).gets(1))
			c.do(cmd("BRPOP celery celery:3 celery:6 celery:9 1").gets(list("celery", job(i))))
			c.do(multi(cmd("ZADD unacked_index", i, i).gets(1), cmd("HSET unacked", i, job(i)).gets(1)))
			c.do(multi(cmd("SETEX", result, 86400, "SUCCESS"), cmd("PUBLISH", result, "SUCCESS").gets(0)))
			c.do(multi(cmd("ZREM unacked_index", i).gets(1), cmd("HDEL unacked", i).gets(1)))
		}
	}},
	{name: "rq-job", on: follower | fullNode, run: func(a *app) {
		c := a.connect()
		for i := range 40 {
			name := key("rq:job", i)
			c.do(multi(cmd("SADD rq:queues default"), cmd("HSET", name, "status", "queued", "data", job(i)), cmd("RPUSH rq:default", name).gets(1)))
			c.do(cmd("BLMOVE rq:default rq:intermediate LEFT RIGHT 5").gets(name))
			c.do(cmd("WATCH", name), cmd("HGET", name, "data").gets(job(i)))
			c.do(multi(cmd("HSET", name, "status", "finished"), cmd("EXPIRE", name, 500), cmd("LREM rq:intermediate 1", name).gets(1)))
		}
	}},
	{name: "laravel-worker", on: leader | follower, run: func(a *app) {
		c := a.connect()
		c.do(enqueue("queues:default", 50))
		for i := range 150 { // the queue runs empty, and the worker goes on polling
			c.do(cmd("EVAL", laravelMigrate, 2, "queues:delayed", "queues:default", i).gets(0))
			reserve := cmd("EVAL", laravelReserve, 2, "queues:default", "queues:reserved", i+90)
			if i >= 50 {
				c.do(reserve.gets(nil))
				continue
			}
			c.do(reserve.gets(job(i)))
			c.do(cmd("ZREM queues:reserved", fmt.Sprintf("%024x", i)).gets(1))
		}
	}},
	{name: "resque-idle-poll", on: leader | follower | proxy, run: func(a *app) {
		c := a.connect()
		for range 200 {
			c.do(cmd("LPOP resque:high").gets(nil))
			c.do(cmd("LPOP resque:low").gets(nil))
		}
	}},
	{name: "queue-busy-workers", on: leader | proxy, run: func(a *app) {
		workers := a.pool(20)
		workers[0].do(enqueue("jobs", 400))
		a.together(workers, func(_ int, c *client) {
			for range 20 {
				taken := c.do(cmd("BLMOVE jobs working RIGHT LEFT 5").gets(present))
				c.do(cmd("LREM working 1", string(taken.Str)).gets(1))
			}
		})
		workers[0].do(cmd("EXISTS jobs working").gets(0))
	}},
	{name: "queue-script-wakes-worker", on: node, run: func(a *app) {
		worker, producer := a.connect(), a.connect()
		wait := cmd("BLPOP jobs 3").gets(list("jobs", job(1)))
		worker.send(wait)
		a.awaitBlocked(1)
		push := cmd("EVAL", "return redis.call('RPUSH', KEYS[1], ARGV[1])", 1, "jobs", job(1)).gets(1)
		producer.do(push, cmd("LLEN jobs").gets(0), cmd("DEL jobs").gets(0))
		worker.receive(wait)
	}},
}
