package main

import (
	"bytes"
	"fmt"
	"log"
	"slices"
	"sort"
	"strings"
	"time"

	"diskv/internal/state/origin"
)

// edge logs the largest command of a kind that fits its bounds of time and memory, after the smallest
// one that does not. The sizes lie between 1 and most.
func (r *recorder) edge(most int, command func(size int) [][]byte) {
	refused := func(reply []byte) bool {
		return reply[0] == '-' && bytes.Contains(reply, []byte("not executed: the command"))
	}
	r.pass(time.Millisecond) // ends a stall
	fits := sort.Search(most, func(size int) bool {
		trial := must(r.machine.Restored())
		trial.Begin(&r.next)
		_, reply := trial.Apply(r.encode(command(size + 1)))
		return refused(reply)
	})
	over := r.add(command(fits + 1))
	r.pass(time.Millisecond)
	under := r.add(command(fits))
	if fits == 0 || !refused(over) || under[0] == '-' {
		last := command(1)
		log.Panicf("%.40q has no edge at %d: %.100q, %.100q", last[max(len(last)-6, 0):], fits, under, over)
	}
	r.pass(time.Millisecond)
}

func recordBudget(r *recorder) {
	r.repeat(4000, "redis.call('rpush', 'l', i) redis.call('sadd', 'e', i) redis.call('hset', 'h', i, i)")
	r.repeat(4000, "redis.call('zadd', 'z', i, i) redis.call('xadd', 'x', i, 'f', i)")
	r.repeat(50, "redis.call('geoadd', 'g', i / 9, i / 7, i) redis.call('pfadd', 'p', i) redis.call('append', 's', i)")
	r.expect("+OK", `JSON.SET j $ '[{"n":1},{"n":0.5}]'`)
	r.image()

	r.expect("+OK", "DISKV.SETTINGS command-time-limit 3") // a small budget keeps the replay quick

	// One more byte of this value costs one more unit of work.
	r.edge(maxValue, func(n int) [][]byte { return transaction(nil, "SET v "+text(n)) })
	r.do("DEL v")
	for _, format := range []string{
		"LRANGE l 0 %d", "ZRANGE z 0 %d WITHSCORES", "XRANGE x - + COUNT %d", "SRANDMEMBER e -%d", "HRANDFIELD h -%d WITHVALUES",
		"ZRANGESTORE out z 0 %d",
	} {
		r.edge(4000, func(n int) [][]byte { return transaction(nil, slices.Repeat([]string{fmt.Sprintf(format, n)}, 100)...) })
	}
	for _, line := range []string{
		"GET s", "INCRBYFLOAT f 1e300", "HSET h 7 a", "ZINCRBY z 1 7", "LPUSH pushed a", "XADD added * f v", "LCS s s", "BITCOUNT s",
		"PFCOUNT p p", "GEOSEARCH g FROMLONLAT 1 1 BYRADIUS 900 km ASC", "SORT g ALPHA", "ZUNIONSTORE out 2 g g", "DUMP g", "KEYS *a*",
		"PUBLISH a b", "JSON.NUMINCRBY j $..n 1", "BF.ADD b a",
	} {
		r.edge(1<<15, func(n int) [][]byte { return transaction(nil, slices.Repeat([]string{line}, n)...) })
	}
	for _, body := range []string{
		"", "t[i] = {}", "t[1] = ('%d'):format(i):gsub('1', '2')", "cjson.decode(cjson.encode({i / 3}))", "redis.call('incr', 'n')",
		"repeat until true", "local x = 1e-310 * (i % 3)", "local s = ('x'):rep(999) local less = s < s", "redis.sha1hex(i)",
	} {
		r.edge(1<<21, func(n int) [][]byte {
			return transaction(nil, fmt.Sprintf(`EVAL "local t = {} for i = 1, ARGV[1] + 0 do %s end" 0 %d`, body, n))
		})
	}

	// A larger budget, without a transaction.
	r.expect("+OK", "DISKV.SETTINGS command-time-limit 30")
	r.edge(1<<19, func(n int) [][]byte { return words("MSET" + strings.Repeat(" a b", n)) })
	r.edge(1<<24, func(n int) [][]byte { return words("EVAL", "for i = 1, ARGV[1] + 0 do end", "0", fmt.Sprint(n)) })
}

// recordWorkingMemory finds the bound for replies, for the undo journal and for the values of Lua.
func recordWorkingMemory(r *recorder) {
	r.repeat(4000, "redis.call('rpush', 'l', i)")
	r.next.Working = 1 << 20
	for _, format := range []string{"LRANGE l -%d -1", "SET k%d " + text(100), "HSET h f%d " + text(100), "RPUSH l %d" + text(100)} {
		r.edge(1<<15, func(n int) [][]byte {
			lines := make([]string, n)
			for i := range lines {
				lines[i] = fmt.Sprintf(format, i+1)
			}
			return transaction(nil, lines...)
		})
	}
	for _, body := range []string{"t[i] = {}", "t[i] = ('%d'):format(i)", "t[i] = {} t[i - 100] = nil"} {
		r.edge(1<<21, func(n int) [][]byte {
			return words("EVAL", "local t = {} for i = 1, ARGV[1] + 0 do "+body+" end", "0", fmt.Sprint(n))
		})
	}
}

// recordStalls logs the commands behind a long slot, and penalized scripts.
func recordStalls(r *recorder) {
	for i := range 4 {
		endless := fmt.Sprint("while ARGV[1] do end return ", i)
		r.staysStalled = true
		r.expect("-ERR not executed", "EVAL", endless, "0", "for ever")
		if stalled := r.machine.Store.Stalled(); stalled != 0 {
			r.do("INCR skipped")
			r.apply(origin.Head{Kind: origin.Mark, Seen: stalled - 1}.Append(nil, nil))
			r.image()
		}
		r.staysStalled = false
		r.expect(":", "EVAL", endless, "0")
		r.expect("-ERR not executed: this script has", "EVAL", endless, "0", "for ever")
		r.image()
	}
	r.pass(penalty)
	r.expect("-ERR not executed: the command", "EVAL", "while true do end", "0")
	r.expect("_", "GET skipped")
}
