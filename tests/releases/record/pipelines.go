package main

import (
	"bytes"
	"log"

	"diskv/internal/redis/verdict"
	"diskv/internal/state/origin"
	"diskv/kv"
)

// counted adds a command to the counted pipeline of the present slot, and checks the beginning of its reply. A bound opens the count.
func (r *recorder) counted(bound uint32, prefix, line string) {
	c := r.stamp
	c.Args = words(line)
	c.OpensCount, c.ReplyBound, c.Counted = bound > 0, bound, bound == 0
	r.expectEntry(prefix, c.Append(nil))
}

// expectEntry adds an entry to the present slot, and checks the beginning of its reply.
func (r *recorder) expectEntry(prefix string, entry []byte) {
	if reply := r.apply(entry); !bytes.HasPrefix(reply, []byte(prefix)) {
		log.Panicf("%.200q: got %.200q, want %q", entry, reply, prefix)
	}
}

// recordLoggedReads logs the reads of pipelines at each of their limits, and a script whose limit ends its pipeline.
func recordLoggedReads(r *recorder) {
	const bound = 4 << 20
	r.repeat(30_000, "redis.call('sadd', 'visitors', 'v' .. i)")
	r.do("SETRANGE page 999999 x")

	r.counted(bound, ":30000", "SCARD visitors")
	r.counted(0, ":2", "DBSIZE")
	r.counted(0, kv.SentBack, "ZUNION 1 visitors")
	r.counted(0, kv.SentBack, "DEL visitors")
	r.pass(0)
	r.counted(8<<10, kv.SentBack, "GET page")
	r.counted(0, kv.SentBack, "DEL page")
	r.pass(0)

	r.apply(origin.Head{Kind: origin.Register, Origin: 7}.Append(nil, nil))
	read := kv.Command{Args: words("GET page"), OpensCount: true, ReplyBound: bound}
	for i, prefix := range []string{"$", "$", "$", "$", kv.SentBack} { // the member confirms no reply
		r.expectEntry(prefix, origin.Head{Kind: origin.Command, Origin: 7, Number: uint64(i + 1)}.Append(nil, read.Append(nil)))
		r.pass(0)
	}

	r.next.Working = 1 << 20
	r.counted(bound, "-OOM not executed", `EVAL "local t = {} for i = 1, 100 do t[i] = redis.call('get', 'page') .. i end" 0`)
	r.counted(0, kv.SentBack, "DEL page")
	r.pass(0)
	r.next.Working = 0
	recordReadsOfProxies(r)
}

// recordReadsOfProxies logs a costly read of a proxy, and fills the share of the held replies to reads.
func recordReadsOfProxies(r *recorder) {
	const bound = 4 << 20
	r.stamp.Owner = kv.OwnedByProxy
	r.stamp.Seq = 1
	r.stamp.Session = r.newSession(0)
	r.counted(bound, "-"+verdict.LongRead, "ZUNION 1 visitors")
	r.pass(0)

	r.next.MemoryLimit = 16 << 20
	for range 12 {
		r.stamp.Session = r.newSession(0)
		r.counted(bound, "", "GETRANGE page 0 99999")
		r.pass(0)
	}
	r.stamp.Session = r.newSession(0)
	r.counted(bound, "-"+verdict.LongRead, "GETRANGE page 0 99999")
}

// recordOwedKeys logs pipelines that leave elements for a blocked client: behind an attempt that has found nothing, and behind one
// for whose key others wait.
func recordOwedKeys(r *recorder) {
	const bound = 1 << 20
	const othersWait = 9 // the mark of such an attempt, which only a leader can set
	attempt := kv.Command{Args: words("BLPOP jobs 0"), Waiting: true}

	r.counted(bound, ":1", "INCR n")
	r.expectEntry("_", attempt.Append(nil))
	r.counted(0, ":2", "INCR n")
	r.counted(0, ":1", "RPUSH jobs a")
	r.counted(0, kv.SentBack, "DEL jobs")
	r.pass(0)

	r.counted(bound, ":2", "RPUSH jobs b")
	r.expectEntry("*2", attempt.Append([]byte{othersWait}))
	r.counted(0, kv.SentBack, "DEL jobs")
	r.pass(0)

	r.counted(bound, ":3", "INCR n")
	r.expectEntry("*2", attempt.Append([]byte{othersWait}))
	r.counted(0, ":1", "RPUSH jobs c")
	r.counted(0, ":1", "DEL jobs")
}
