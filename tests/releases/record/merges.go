package main

import "fmt"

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
