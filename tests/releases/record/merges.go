package main

import (
	"fmt"

	"diskv/internal/state/clienttag"
	"diskv/kv"
)

// recordMerges merges lists and streams of several sizes, with interleaved IDs and consumer groups.
func recordMerges(r *recorder) {
	const fill = `EVAL "for i = 1, ARGV[1] do redis.call('RPUSH', KEYS[1], i) redis.call('XADD', KEYS[2], ARGV[2] * i, 'f', i) end" 2`
	for _, n := range []int{1, 70, 3000} {
		r.do(fmt.Sprint(fill, " {m}list {m}stream ", n/2, " 3"))
		r.do(fmt.Sprint(fill, " {m}old-list {m}old-stream ", n, " 2"))
		r.do("XGROUP CREATE {m}old-stream workers 0")
		r.do("XREADGROUP GROUP workers ada COUNT 2 STREAMS {m}old-stream >")
		r.do("DISKV.MERGE {m}list {m}old-stream")
		r.do("DISKV.MERGE {m}list {m}old-list LEN 2")
		r.do("DISKV.MERGE {m}list {m}old-list " + r.pick("LEFT", "RIGHT"))
		for range 3 {
			r.do("DISKV.MERGE {m}stream {m}old-stream")
		}
		r.do("XINFO GROUPS {m}stream")
		r.image()
		r.do("FLUSHALL")
	}
}

// recordCountedPipelines logs pipelines whose replies or work exceed their bounds, and the transactions of an undo that fail.
// A client that only deletes then finds the key that they have left.
func recordCountedPipelines(r *recorder) {
	r.do("SETRANGE large 1000000 x")
	for _, line := range []string{"INCR n", "GETEX large", "BITOP NOT other large"} {
		r.stamp.OpensCount, r.stamp.ReplyBound = true, 2<<20
		for range 20 {
			r.add(words(line))
			r.stamp.OpensCount, r.stamp.ReplyBound, r.stamp.Counted = false, 0, true
		}
		r.stamp.Counted = false
		r.pass(0)
	}
	r.do("DISKV.EXEC diskv-import:{0}:undo:1.1 0 2 DEL n 3 SADD large a")
	r.as(kv.Member, "DISKV.ACL SETUSER limited on ~* +@all -sadd")
	r.as("limited", "DISKV.EXEC diskv-import:{0}:undo:1.1 0 2 DEL n 3 SADD members a")
	r.stamp.Client = clienttag.New("10.0.0.7:50000", "cleanup").AsDeleter()
	r.expect(":1", "DEL n")
}
