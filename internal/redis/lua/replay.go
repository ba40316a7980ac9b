package lua

import "math"

// Second returns the rules of feature level 0.2. Their prices measure time alone.
func Second() Rules {
	return Rules{
		node: 12, step: 8, tick: 4, growth: 6, digit: 3, maxCold: 7, flatShift: 1, compareShift: 8,
		call: 2, raise: 64, token: 448, table: 120, digest: 8, numeral: 8, coldShift: 13,
		matcher: matcherBytes, argument: valueBytes,
		maxSource: math.MaxInt, maxNumeral: 1 << 20, maxNative: 32 << 20, maxStack: 1 << 19,
		collects: true,
	}
}

// Third returns the rules of feature level 0.3. Simple steps and new tables are cheaper than under [Second], and
// large tables dearer.
func Third() Rules {
	r := Second()
	r.node = 8
	r.digit = 2
	r.call = 0
	r.numeral = 2
	r.runShift = 1
	r.raise = 8
	r.join = 3
	r.token = 320
	r.cached = 128 << 10
	r.step = 7
	r.tick = 3
	r.shortNumeral = 15
	r.compareShift = 9
	r.coldShift = 12
	r.maxCold = 15
	r.table = 56
	return r
}

// Fourth returns the rules of feature level 0.4. They raise the prices that [Third] has set far below the time: of
// nearly empty blocks, of subnormal numbers, of long comparisons, of errors in a reply, and
// of SHA-1 on a CPU without instructions for it.
func Fourth() Rules {
	r := Third()
	r.block = 8
	r.subnormal = 48
	r.uncachedCompare = 6
	r.digest = 18
	r.errorReply = 48
	return r
}
