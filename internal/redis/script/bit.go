package script

import (
	"math"
	"math/bits"

	"diskv/internal/redis/lua"
)

// openBit adds the operations on 32 bits. Their results are signed.
func openBit(t *lua.Table) {
	add := func(name string, f func(c *lua.Call, x uint32) uint32) {
		t.Register(name, func(c *lua.Call) { c.Push(lua.Int(int(int32(f(c, bitsOf(c, 1)))))) })
	}
	fold := func(name string, f func(x, y uint32) uint32) {
		add(name, func(c *lua.Call, x uint32) uint32 {
			for i := 2; i <= c.Len(); i++ {
				x = f(x, bitsOf(c, i))
			}
			return x
		})
	}
	shift := func(name string, f func(x uint32, n int) uint32) {
		add(name, func(c *lua.Call, x uint32) uint32 { return f(x, int(bitsOf(c, 2)&31)) })
	}
	add("tobit", func(_ *lua.Call, x uint32) uint32 { return x })
	add("bnot", func(_ *lua.Call, x uint32) uint32 { return ^x })
	add("bswap", func(_ *lua.Call, x uint32) uint32 { return bits.ReverseBytes32(x) })
	fold("band", func(x, y uint32) uint32 { return x & y })
	fold("bor", func(x, y uint32) uint32 { return x | y })
	fold("bxor", func(x, y uint32) uint32 { return x ^ y })
	shift("lshift", func(x uint32, n int) uint32 { return x << n })
	shift("rshift", func(x uint32, n int) uint32 { return x >> n })
	shift("arshift", func(x uint32, n int) uint32 { return uint32(int32(x) >> n) })
	shift("rol", bits.RotateLeft32)
	shift("ror", func(x uint32, n int) uint32 { return bits.RotateLeft32(x, -n) })
	t.Register("tohex", toHex)
}

// bitsOf rounds an argument and returns its lowest 32 bits. The addition moves them
// to the end of the mantissa.
func bitsOf(c *lua.Call, i int) uint32 { return uint32(doubleBits(c.Number(i) + 3<<51)) }

// doubleBits and floatBits encode a number. They know only one NaN, because its bits
// depend on the processor.
func doubleBits(n float64) uint64 {
	if math.IsNaN(n) {
		return 0xfff8 << 48
	}
	return math.Float64bits(n)
}

func floatBits(n float64) uint64 {
	if math.IsNaN(n) {
		return 0xffc0 << 16
	}
	return uint64(math.Float32bits(float32(n)))
}

const hexDigits = "0123456789abcdef"

func toHex(c *lua.Call) {
	x, n, digits := bitsOf(c, 1), 8, hexDigits
	if c.Len() > 1 {
		n = int(int32(bitsOf(c, 2)))
	}
	if n < 0 {
		n, digits = -n, "0123456789ABCDEF"
	}
	text := make([]byte, min(n, 8))
	for i := range text {
		text[len(text)-1-i] = digits[x>>(4*i)&15]
	}
	c.PushString(string(text))
}
