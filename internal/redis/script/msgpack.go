package script

import (
	"math"

	"diskv/internal/redis/lua"
)

// First bytes of MessagePack. The forms with 8 or 16 bits are followed by those with
// twice as many.
const (
	packFixMap   = 0x80
	packFixArray = 0x90
	packFixStr   = 0xa0
	packNil      = 0xc0
	packFalse    = 0xc2
	packTrue     = 0xc3
	packFloat    = 0xca
	packDouble   = 0xcb
	packUint8    = 0xcc
	packInt8     = 0xd0
	packStr8     = 0xd9
	packArray16  = 0xdc
	packMap16    = 0xde
	packNegative = 0xe0
)

// maxPackDepth is the depth from which on tables become nil.
const maxPackDepth = 16

func openMsgpack(t *lua.Table) {
	t.Register("pack", func(c *lua.Call) {
		if c.Len() == 0 {
			c.ArgError(0, "MessagePack pack needs input.")
		}
		p := packer{c.NewBuffer()}
		for i := range c.Len() {
			p.value(c.Arg(i+1), 0)
		}
		c.Push(p.Value())
	})
	t.Register("unpack", func(c *lua.Call) { unpack(c, 0, 0) })
	t.Register("unpack_one", func(c *lua.Call) { unpack(c, 1, c.OptionalInt(2, 0)) })
	t.Register("unpack_limit", func(c *lua.Call) { unpack(c, c.Int(2), c.OptionalInt(3, 0)) })
}

type packer struct{ *lua.Buffer }

func (p packer) add(first byte, n uint64, size int) {
	p.AddByte(first)
	addInteger(p.Buffer, n, size, true)
}

// unsigned writes the shortest form of n: added to fix if it is below limit, or after
// first in size bytes, or in a larger form.
func (p packer) unsigned(n int, fix byte, limit int, first byte, size int) {
	if n < limit {
		p.AddByte(fix + byte(n))
		return
	}
	for n>>(8*size) != 0 {
		first, size = first+1, 2*size
	}
	p.add(first, uint64(n), size)
}

func (p packer) value(v lua.Value, depth int) {
	switch kind := v.Kind(); {
	case kind == lua.KindString:
		s, _ := v.Str()
		p.unsigned(len(s), packFixStr, 32, packStr8, 1)
		p.Add(s)
	case kind == lua.KindNumber:
		n, _ := v.Number()
		p.number(n)
	case kind == lua.KindBool && v.Truth():
		p.AddByte(packTrue)
	case kind == lua.KindBool:
		p.AddByte(packFalse)
	case kind == lua.KindTable && depth < maxPackDepth:
		p.table(v.Table(), depth+1)
	default:
		p.AddByte(packNil)
	}
}

func (p packer) number(n float64) {
	switch i := lua.Truncate(n); {
	case float64(i) != n && float64(float32(n)) == n:
		p.add(packFloat, floatBits(n), 4)
	case float64(i) != n:
		p.add(packDouble, doubleBits(n), 8)
	case i >= -32:
		p.unsigned(int(i), 0, 128, packUint8, 1)
	default:
		first, size := byte(packInt8), 1
		for i>>(8*size-1) != -1 {
			first, size = first+1, 2*size
		}
		p.add(first, uint64(i), size)
	}
}

func (p packer) table(t *lua.Table, depth int) {
	s := shapeOf(t)
	if s.array && s.highest == s.keys {
		p.unsigned(s.keys, packFixArray, 16, packArray16, 2)
		for i := range s.keys {
			p.value(t.GetInt(i+1), depth)
		}
		return
	}
	p.unsigned(s.keys, packFixMap, 16, packMap16, 2)
	for k, v := range t.All() {
		p.value(k, depth)
		p.value(v, depth)
	}
}

// unpack returns the next offset, or -1 at the end, and up to limit values. Without a
// limit and an offset it returns all values and no offset.
func unpack(c *lua.Call, limit, offset int) {
	data, all := c.String(1), limit == 0 && offset == 0
	if offset < 0 || limit < 0 {
		c.Errorf("Invalid request to unpack with offset of %d and limit of %d.", offset, limit)
	}
	if offset > len(data) {
		c.Errorf("Start offset %d greater than input length %d.", offset, len(data))
	}
	u := unpacker{c: c, rest: data[offset:]}
	var values []lua.Value
	for u.rest != "" && (all || len(values) < limit) {
		c.Charge(0, 128)
		v := u.value()
		c.Pin(v)
		values = append(values, v)
	}
	switch {
	case all:
	case u.rest == "":
		c.Push(lua.Int(-1))
	default:
		c.Push(lua.Int(len(data) - len(u.rest)))
	}
	for _, v := range values {
		c.Push(v)
	}
}

type unpacker struct {
	c    *lua.Call
	rest string
}

func (u *unpacker) take(n uint64) string {
	if n > uint64(len(u.rest)) {
		u.c.Errorf("Missing bytes in input.")
	}
	s := u.rest[:n]
	u.rest = u.rest[n:]
	return s
}

func (u *unpacker) integer(size uint64) uint64 { return readInteger(u.take(size), true) }

func (u *unpacker) value() lua.Value {
	u.c.Charge(2, 0)
	switch b := u.integer(1); {
	case b < packFixMap || b >= packNegative:
		return lua.Number(signed(b, 1))
	case b < packFixArray:
		return u.table(b-packFixMap, true)
	case b < packFixStr:
		return u.table(b-packFixArray, false)
	case b < packNil:
		return u.c.NewString(u.take(b - packFixStr))
	case b == packNil:
	case b == packFalse || b == packTrue:
		return lua.Bool(b == packTrue)
	case b == packFloat:
		return lua.Number(float64(math.Float32frombits(uint32(u.integer(4)))))
	case b == packDouble:
		return lua.Number(math.Float64frombits(u.integer(8)))
	case b >= packUint8 && b < packInt8:
		return lua.Number(signed(u.integer(1<<(b-packUint8)), 8))
	case b >= packInt8 && b < packInt8+4:
		return lua.Number(signed(u.integer(1<<(b-packInt8)), 1<<(b-packInt8)))
	case b >= packMap16:
		return u.table(u.integer(2<<(b-packMap16)), true)
	case b >= packArray16:
		return u.table(u.integer(2<<(b-packArray16)), false)
	case b >= packStr8:
		return u.c.NewString(u.take(u.integer(1 << (b - packStr8))))
	default:
		u.c.Errorf("Bad data format in input.")
	}
	return lua.Nil
}

func (u *unpacker) table(n uint64, keyed bool) lua.Value {
	t := u.c.NewTable(0, 0)
	u.c.Nest(func() {
		for i := range int(n) {
			key := lua.Int(i + 1)
			if keyed {
				key = u.value()
			}
			u.c.RawSet(t, key, u.value())
		}
	})
	return t.Value()
}
