package wire

// LongBytes is the length from which a copy should use [AppendLong].
const LongBytes = 1 << 20

// AppendLong is the built-in append in steps. The runtime cannot interrupt one copy, so the next
// collection would stop all goroutines until its end, including that of the heartbeats.
func AppendLong(dst, b []byte) []byte {
	if need := len(dst) + len(b); need > cap(dst) {
		const slack = 4 << 10 // for the rest of a message
		dst = AppendLong(make([]byte, 0, max(need+slack, len(dst)+len(dst)/2)), dst)
	}
	for ; len(b) > LongBytes; b = b[LongBytes:] {
		dst = appendStep(dst, b[:LongBytes])
	}
	return append(dst, b...)
}

// appendStep is a function, because its entry lets the runtime stop the goroutine.
//
//go:noinline
func appendStep(dst, b []byte) []byte { return append(dst, b...) }
