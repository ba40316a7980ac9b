package main

import (
	"fmt"

	"diskv/internal/state/clienttag"
)

// workerScript is the size of the longest new script that a worker may load during a shortage.
const workerScript = 1 << 10

// recordLowDisk logs the calls of workers and producers with the stamp of a low disk, and with the names of their clients.
func recordLowDisk(r *recorder) {
	r.stamp.Client = clienttag.New("10.0.0.7:50000", "worker")
	r.mix(200)
	recordWorkers(r, func() { r.stamp.LowDisk = true })
	r.mix(300)
}

// recordFullQueues logs the same calls in full memory, and then beyond the reserve for scripts.
func recordFullQueues(r *recorder) {
	for _, excess := range []int64{1, 6 << 20} {
		r.next.MemoryLimit = 0
		r.do("FLUSHALL")
		r.do("SETRANGE ballast 7000000 a")
		recordWorkers(r, func() { r.next.MemoryLimit = r.machine.Store.Memory() - excess })
	}
}

// recordWorkers fills some queues, lets a shortage begin, and then logs what may or may not pass it.
func recordWorkers(r *recorder, begin func()) {
	const call = "return redis.call(unpack(ARGV))"
	functions := library("queue", "take", "return redis.call('rpoplpush', keys[1], 'taken')")
	r.repeat(100, "redis.call('rpush', 'jobs', i) redis.call('sadd', 'members', i) redis.call('xadd', 'events', i, 'f', i)")
	r.expect("+OK", "XGROUP CREATE events workers 0")
	r.expect("$", "SCRIPT LOAD", call)
	r.expect("$", "FUNCTION LOAD REPLACE", functions)
	begin()
	r.pass(0)
	for _, line := range []string{
		"LMOVE jobs active LEFT RIGHT", "RPOPLPUSH jobs active", "BLMOVE jobs active LEFT RIGHT 0", "BRPOPLPUSH absent active 0", "SMOVE members moved 7",
		"XREADGROUP GROUP workers a COUNT 2 STREAMS events >", "XAUTOCLAIM events workers b 0 0", "XACK events workers 1", "LPOP jobs", "RPUSH jobs new",
		"HSET unacked tag job", "ZADD unacked_index 1 tag",
	} {
		r.do(line)
		r.add(transaction(nil, line))
		r.add(append(words("EVAL", call, "0"), words(line)...))
	}
	r.do("FCALL take 1 jobs")
	for _, first := range []string{"'del', 'absent'", "'expire', 'jobs', 1000", "'lpop', 'jobs'", "'lmove', 'jobs', 'jobs', 'left', 'right'"} {
		for _, size := range []int{1, 16_000, 17_000} {
			r.do("EVAL", fmt.Sprintf("redis.call(%s) return redis.call('rpush', 'results', ('v'):rep(%d))", first, size), "0")
		}
	}
	for _, size := range []int{64 << 10, 72 << 10} { // of a job's result
		r.do("EVAL", "redis.call('lpop', 'jobs') return redis.call('rpush', 'results', ARGV[1], ARGV[1], ARGV[1])", "0", text(size))
	}
	r.do("EVAL", "redis.pcall('set', 'k', 1) return 7", "0")
	r.add(transaction(nil, "LPOP jobs", `EVAL "`+call+`" 0 SET k 1`))
	r.expect("$", "SCRIPT LOAD", call)
	r.expect("$", "FUNCTION LOAD REPLACE", functions)
	r.expect("$", "SCRIPT LOAD", paddedScript(0, workerScript))
	r.expect("-", "SCRIPT LOAD", paddedScript(0, workerScript+1))
	r.image()
}
