package script

import (
	"math"
	"strings"

	"diskv/internal/redis/lua"
)

// openStruct adds the conversions to and from C structs, laid out as on x86-64.
func openStruct(t *lua.Table) {
	t.Register("pack", structPack)
	t.Register("unpack", structUnpack)
	t.Register("size", structSize)
}

// layout reads a format, one member at a time.
type layout struct {
	c         *lua.Call
	rest      string
	bigEndian bool
	alignment int

	kind byte // the letter of the present member
	size int  // its bytes; 0 if the data decide
}

func newLayout(c *lua.Call) layout { return layout{c: c, rest: c.String(1), alignment: 1} }

// next advances to the next member. It returns false at the end.
func (l *layout) next() bool {
	const maxInteger = 32
	for l.rest != "" {
		l.c.Charge(2, 0)
		l.kind, l.rest = l.rest[0], l.rest[1:]
		switch l.kind {
		case 's':
			l.size = 0
		case 'b', 'B', 'x':
			l.size = 1
		case 'h', 'H':
			l.size = 2
		case 'f':
			l.size = 4
		case 'l', 'L', 'T', 'd':
			l.size = 8
		case 'c':
			l.size = l.number(1)
		case 'i', 'I':
			l.size = l.number(4)
			if l.size > maxInteger {
				l.c.Errorf("integral size %d is larger than limit of %d", l.size, maxInteger)
			}
		default:
			l.option()
			continue
		}
		return true
	}
	return false
}

func (l *layout) option() {
	switch l.kind {
	case ' ':
	case '<', '>':
		l.bigEndian = l.kind == '>'
	case '!':
		l.alignment = l.number(8)
		if l.alignment == 0 || l.alignment&(l.alignment-1) != 0 {
			l.c.Errorf("alignment %d is not a power of 2", l.alignment)
		}
	default:
		l.c.ArgError(1, "invalid format option '"+string([]byte{l.kind})+"'")
	}
}

func (l *layout) number(otherwise int) int {
	n, given := 0, false
	for ; l.rest != "" && isDigit(l.rest[0]); l.rest = l.rest[1:] {
		l.c.Charge(1, 0)
		n, given = 10*n+int(l.rest[0]-'0'), true
		if n > math.MaxInt32 {
			l.c.Errorf("integral size overflow")
		}
	}
	if !given {
		return otherwise
	}
	return n
}

func isDigit(b byte) bool { return b >= '0' && b <= '9' }

// padding returns the number of bytes between an offset and the present member.
func (l *layout) padding(offset int) int {
	if l.size == 0 || l.kind == 'c' {
		return 0
	}
	unit := min(l.size, l.alignment)
	return (unit - offset&(unit-1)) & (unit - 1)
}

// addInteger appends the lowest bytes of a number.
func addInteger(b *lua.Buffer, n uint64, size int, bigEndian bool) {
	for i := range size {
		if bigEndian {
			i = size - 1 - i
		}
		b.AddByte(byte(n >> (8 * i)))
	}
}

// readInteger is the inverse of addInteger.
func readInteger(s string, bigEndian bool) (n uint64) {
	for i := range len(s) {
		if !bigEndian {
			i = len(s) - 1 - i
		}
		n = n<<8 | uint64(s[i])
	}
	return n
}

// signed extends the sign of an integer of size bytes.
func signed(n uint64, size int) float64 {
	unused := max(64-8*size, 0)
	return float64(int64(n<<unused) >> unused)
}

func structPack(c *lua.Call) {
	b, arg := c.NewBuffer(), 2
	for l := newLayout(c); l.next(); {
		addInteger(b, 0, l.padding(b.Len()), false)
		switch l.kind {
		case 'x':
			b.AddByte(0)
			continue
		case 'f':
			addInteger(b, floatBits(c.Number(arg)), l.size, l.bigEndian)
		case 'd':
			addInteger(b, doubleBits(c.Number(arg)), l.size, l.bigEndian)
		case 's':
			b.Add(c.String(arg))
			b.AddByte(0)
		case 'c':
			s := c.String(arg)
			if len(s) < l.size {
				c.ArgError(arg+1, "string too short") // Redis names the next argument
			}
			if l.size > 0 {
				s = s[:l.size]
			}
			b.Add(s)
		default:
			addInteger(b, lua.Unsigned(c.Number(arg)), l.size, l.bigEndian)
		}
		arg++
	}
	c.Push(b.Value())
}

func structUnpack(c *lua.Call) {
	l, data, at := newLayout(c), c.String(2), c.OptionalInt(3, 1)-1
	if at == -1 {
		c.ArgError(3, "offset must be 1 or greater")
	}
	var last lua.Value // held back, because c0 takes it for its size
	for ; l.next(); at += l.size {
		if l.kind == 'c' && l.size == 0 {
			n, ok := last.Number()
			if !ok {
				c.Errorf("format 'c0' needs a previous size")
			}
			l.size, last = int(lua.Truncate(n)), lua.Nil
		}
		at += l.padding(at)
		if at < 0 || l.size < 0 || l.size > len(data)-at {
			c.ArgError(2, "data string too short")
		}
		if l.kind != 'x' {
			if !last.IsNil() {
				c.Push(last)
			}
			last = l.member(data[at:])
		}
	}
	if !last.IsNil() {
		c.Push(last)
	}
	c.Push(lua.Int(at + 1))
}

// member decodes the present member, and sets the size of a string.
func (l *layout) member(data string) lua.Value {
	switch l.kind {
	case 'c':
		return l.c.NewString(data[:l.size])
	case 's':
		text, _, ended := strings.Cut(data, "\x00")
		v := l.c.NewString(text)
		if !ended {
			l.c.Errorf("unfinished string in data")
		}
		l.size = len(text) + 1
		return v
	}
	switch n := readInteger(data[:l.size], l.bigEndian); l.kind {
	case 'f':
		return lua.Number(float64(math.Float32frombits(uint32(n))))
	case 'd':
		return lua.Number(math.Float64frombits(n))
	case 'b', 'h', 'i', 'l':
		return lua.Number(signed(n, l.size))
	default:
		return lua.Number(float64(n))
	}
}

func structSize(c *lua.Call) {
	size := 0
	for l := newLayout(c); l.next(); size += l.padding(size) + l.size {
		if l.kind == 's' {
			c.ArgError(1, "option 's' has no fixed size")
		}
		if l.kind == 'c' && l.size == 0 {
			c.ArgError(1, "option 'c0' has no fixed size")
		}
	}
	c.Push(lua.Int(size))
}
