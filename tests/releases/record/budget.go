package main

import (
	"bytes"
	"fmt"
	"log"
	"slices"
	"sort"
	"strings"
	"time"

	"diskv/kv"
)

// edge logs the smallest command of a kind that exceeds the budget, and then the largest
// one that fits. The sizes lie between 1 and most.
func (r *recorder) edge(most int, command func(size int) [][]byte) {
	refused := func(reply []byte) bool { return reply[0] == '-' && bytes.Contains(reply, []byte("budget")) }
	fits := sort.Search(most, func(size int) bool {
		trial := must(r.machine.Restored())
		trial.Begin(&r.next)
		_, reply := trial.Apply(r.encode(command(size + 1)))
		return refused(reply)
	})
	over, under := r.add(command(fits+1)), r.add(command(fits))
	if fits == 0 || !refused(over) || under[0] == '-' {
		log.Panicf("%.40q has no edge at %d: %.100q, %.100q", command(1), fits, under, over)
	}
	r.pass(time.Millisecond)
}

// afterBallast returns a transaction whose first commands have high prices and cost little
// time. They leave a few percent of the budget for the lines.
func afterBallast(lines ...string) [][]byte {
	return transaction(nil, slices.Concat([]string{"SELECT 9"}, slices.Repeat([]string{"FLUSHDB"}, 83), []string{"SELECT 0"}, lines)...)
}

func recordBudget(r *recorder) {
	r.repeat(4000, "redis.call('rpush', 'l', i) redis.call('sadd', 'e', i) redis.call('hset', 'h', i, i)")
	r.repeat(4000, "redis.call('zadd', 'z', i, i) redis.call('xadd', 'x', i, 'f', i)")
	r.repeat(50, "redis.call('geoadd', 'g', i / 9, i / 7, i) redis.call('pfadd', 'p', i) redis.call('append', 's', i)")
	r.image()

	// One more byte of this value costs one more unit of work.
	r.edge(maxValue, func(n int) [][]byte { return afterBallast("SET v " + text(n)) })
	r.do("DEL v")
	for _, format := range []string{
		"LRANGE l 0 %d", "ZRANGE z 0 %d WITHSCORES", "XRANGE x - + COUNT %d", "SRANDMEMBER e -%d", "HRANDFIELD h -%d WITHVALUES",
		"ZRANGESTORE out z 0 %d",
	} {
		r.edge(4000, func(n int) [][]byte { return afterBallast(slices.Repeat([]string{fmt.Sprintf(format, n)}, 20)...) })
	}
	for _, line := range []string{
		"GET s", "INCRBYFLOAT f 1e300", "HSET h 7 a", "ZINCRBY z 1 7", "LPUSH pushed a", "XADD added * f v", "LCS s s", "BITCOUNT s",
		"PFCOUNT p p", "GEOSEARCH g FROMLONLAT 1 1 BYRADIUS 900 km ASC", "SORT g ALPHA", "ZUNIONSTORE out 2 g g", "DUMP g", "KEYS *a*",
		"PUBLISH a b",
	} {
		r.edge(kv.MaxTransaction-100, func(n int) [][]byte { return afterBallast(slices.Repeat([]string{line}, n)...) })
	}
	for _, body := range []string{"", "t[i] = {}", "t[1] = ('%d'):format(i):gsub('1', '2')", "cjson.decode(cjson.encode({i / 3}))", "redis.call('incr', 'n')"} {
		r.edge(1<<21, func(n int) [][]byte {
			return afterBallast(fmt.Sprintf(`EVAL "local t = {} for i = 1, ARGV[1] + 0 do %s end" 0 %d`, body, n))
		})
	}

	// The whole budget, without a transaction.
	r.edge(60_000, func(n int) [][]byte { return words("MSET" + strings.Repeat(" a b", n)) })
	r.edge(1<<24, func(n int) [][]byte { return words("EVAL", "for i = 1, ARGV[1] + 0 do end", "0", fmt.Sprint(n)) })

	// A larger limit on values raises the budget, except for scripts.
	r.stamp.MaxValue = 22 << 20
	r.edge(maxValue, func(n int) [][]byte {
		return afterBallast("FLUSHDB", "FLUSHDB", "FLUSHDB", "FLUSHDB", "SET v "+text(n))
	})
	r.do("DEL v")
	r.do("EVAL", "while true do end", "0")
}
