package main

import (
	"fmt"
	"time"
)

// The jobs of Sidekiq, and the tasks of Celery.
const (
	newJob         = `{"jid":"a1","created_at":1800000000000,"enqueued_at":1800000000009}`
	quickJob       = `{"jid":"a6","created_at":1800000000000,"enqueued_at":1800000000010}`
	dueJob         = `{"jid":"a2","created_at":1800000000000,"enqueued_at":1800000001000}`
	newJobOf7      = `{"jid":"a3","created_at":1800000000.5,"enqueued_at":1800000000.5099}` // Sidekiq 7 writes seconds
	dueJobOf7      = `{"jid":"a4","created_at":1800000000.5,"enqueued_at":1800000001.5}`
	failedJob      = `{"jid":"a5","retry_count":0}`
	newTask        = `{"headers": {"retries": 0}, "properties": {"delivery_tag": "t1"}}`
	retriedTask    = `{"headers": {"retries": 1}, "properties": {"delivery_tag": "t2"}}`
	unfinishedTask = `{"headers": {"redelivered": true}, "properties": {"delivery_tag": "t3"}}`
)

// eachShortage calls f in full memory and on a low disk, with the beginning of their refusals. prepare runs before each shortage.
func (r *recorder) eachShortage(prepare func(), f func(refusal string)) {
	prepare()
	r.next.MemoryLimit = 1
	f("-OOM")
	r.image()
	r.next.MemoryLimit = 0

	r.do("FLUSHALL")
	r.do("SCRIPT FLUSH")
	prepare()
	r.stamp.LowDisk = true
	f("-MISCONF")
	r.image()
	r.stamp.LowDisk = false
}

// recordJobLibraries logs the pushes of Sidekiq and Celery during a shortage. Those of workers pass, and those of producers do not.
func recordJobLibraries(r *recorder) {
	r.eachShortage(func() { r.do("RPUSH queue:default", newJob) }, func(refusal string) {
		for _, c := range []struct{ reply, line, last string }{
			{"*2", "BRPOP queue:default", "1"},
			{":", "ZADD retry 1", failedJob},
			{":", "ZADD dead 1", failedJob},
			{refusal, "ZADD retry 1", newJob},
			{refusal, "ZADD schedule 1", failedJob},
			{":", "RPUSH queue:default", newJob},
			{refusal, "RPUSH queue:default", failedJob},
			{":", "SADD queues", "default"},
			{":", "LPUSH queue:default", failedJob},
			{":", "LPUSH queue:default", dueJob},
			{":", "LPUSH queue:default", dueJobOf7},
			{":", "LPUSH queue:default", quickJob},
			{refusal, "LPUSH queue:default", newJob},
			{refusal, "LPUSH queue:default", newJobOf7},
			{refusal, "LPUSH queue:default", `{"created_at":"today"}`},
			{refusal, "LPUSH other", dueJob},

			{":", "SADD _kombu.binding.celery", "celery"},
			{":", "SADD _kombu.binding_permanent.celery", "celery"},
			{"+OK", "SET unacked_mutex", "token"},
			{":", "HSET unacked t1", newTask},
			{":", "ZADD unacked_index 1", "t1"},
			{":", "LPUSH celery", retriedTask},
			{":", "RPUSH celery", unfinishedTask},
			{refusal, "LPUSH celery", newTask},
		} {
			r.expect(c.reply, c.line, c.last)
		}
		r.add(transaction(nil, "SADD queues default", "LPUSH queue:default '"+dueJob+"'"))
		r.add(transaction(nil, "SADD queues default", "LPUSH queue:default '"+newJob+"'"))
		r.expect(":", "EVAL", "redis.call('set', 'bull:q:stalled-check', 1) return redis.call('sadd', 'bull:q:stalled', 7)", "0")
	})
}

// recordDrainReserve lets workers use up their reserve. Their pops are refused first, and later the pushes that are still due.
func recordDrainReserve(r *recorder) {
	const longestJob = 1 << 20 // the end in which its fields count
	padded := func(size int) string { return text(size-len(failedJob)) + failedJob }
	draw := func() {
		for range 4 {
			r.expect(":", "LPUSH queue:retried", padded(longestJob))
		}
	}
	r.do("SETRANGE ballast 7000000 a")
	r.do("RPUSH jobs a b c")
	r.next.MemoryLimit = 1
	r.expect("_", "BRPOP queue:default 1")
	r.expect("-OOM", "LPUSH queue:retried", failedJob+text(longestJob))
	r.expect("$", "LMOVE jobs active LEFT RIGHT")
	r.image()

	draw()
	r.image()
	r.expect("-OOM", "LPUSH queue:default", quickJob)
	r.expect("-OOM", "BRPOP queue:default 1")
	r.expect("-OOM", "BRPOP celery", "celery\x06\x163", "1")
	r.expect("*2", "BRPOP jobs 1")
	r.expect("-OOM", "LMOVE jobs active LEFT RIGHT")
	r.expect("-OOM", "EVAL", "return redis.call('lmove', 'jobs', 'active', 'left', 'right')", "0")

	draw()
	r.expect("-OOM", "LPUSH queue:retried", failedJob)
	r.expect(":1", "DEL queue:retried")
	r.expect("_", "BRPOP queue:default 1")
}

// recordRenewals logs the other commands with which workers start and keep their locks during a shortage.
func recordRenewals(r *recorder) {
	const longestLock = 1 << 10
	r.eachShortage(func() {
		r.do("SET lock token PX 30000")
		r.do("SET long", text(longestLock+1), "EX", "30")
		r.do("SET lasting token")
		r.do("XGROUP CREATE events workers 0 MKSTREAM")
		r.do("XGROUP CREATECONSUMER events workers ada")
	}, func(refusal string) {
		for _, line := range []string{"SET lock other PX 30000", "SET lock token XX EX 30", "SETEX lock 30 token", "PSETEX lock 30000 token"} {
			r.expect("+OK", line)
			r.expect("+OK", `EVAL "return redis.call(unpack(ARGV))" 0 `+line)
		}
		for _, line := range []string{
			"SET lock token", "SET lock token NX EX 30", "SETEX lock 30 tokens", "SETEX lasting 30 token", "SETEX absent 30 token",
			"SETEX long 30 " + text(longestLock+1), "XGROUP CREATE events others 0", "XGROUP CREATECONSUMER events workers bob",
		} {
			r.expect(refusal, line)
		}
		r.expect("+OK", "SETEX long 30", text(longestLock))
		r.expect("-BUSYGROUP", "XGROUP CREATE events workers 0")
		r.expect(":0", "XGROUP CREATECONSUMER events workers ada")
		r.pass(time.Minute)
		r.expect(refusal, "SETEX lock 30 token")

		for i := range 16 {
			r.expect("$", "SCRIPT LOAD", paddedScript(i, workerScript))
		}
		r.expect(refusal, "SCRIPT LOAD", "return 'one too many'")
	})
}

// paddedScript returns a script of some size that returns a number.
func paddedScript(number, size int) string {
	source := fmt.Sprint("return ", number, " --")
	return source + text(size-len(source))
}
