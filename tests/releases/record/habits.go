package main

import (
	"fmt"

	"diskv/internal/golden"
	"diskv/kv"
)

// recordHabits logs the replies and prices that follow the way in which Redis stores its values.
func recordHabits(r *recorder) {
	for _, prefix := range []string{"f", text(65)} {
		r.do("DEL h s z")
		r.repeat(200, fmt.Sprintf("local name = '%s' .. i redis.call('hset', 'h', name, i) redis.call('sadd', 's', name) redis.call('zadd', 'z', i, name)", prefix))
		for _, line := range []string{"HSCAN h 0", "SSCAN s 0", "ZSCAN z 0", "HSCAN h 0 MATCH *7*x"} {
			r.add(transaction(nil, line))
		}
	}
	r.repeat(600, "redis.call('xadd', 'capped', 'maxlen', '~', 150, i, 'f', ('v'):rep(i % 7 * 40))")
	r.expect(":", "XTRIM capped MINID ~ 560")
	r.expect(":", "XLEN capped")

	r.repeat(10_000, "redis.call('sadd', 'large', 'm' .. i)")
	r.repeat(4100, "redis.call('set', '{t}' .. ('k'):rep(300) .. i, i)")
	for _, line := range []string{"SINTERCARD 2 large large", "KEYS z*", "KEYS *kkkz", "RANDOMKEY"} {
		r.add(transaction(nil, line))
	}
	r.do("EVAL", "local a, b = 1, 2 for i = 1, 1000 do a, b = b, a end return a", "0")
	r.expect(":", "EVAL", "return #KEYS[1]", "1", text(kv.MaxKey+1))

	r.expect("+OK", "RESTORE blessed 0", string(golden.Hex("f1 00 0176 1100 0000000000000000")))
	r.expect("-", "FT.CREATE index SCHEMA \U00040000")
}
