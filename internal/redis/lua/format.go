package lua

import (
	"math"
	"strconv"
	"strings"
)

// directive is one part of a format, such as %-5.2f.
type directive struct {
	minus, plus, space, alternate, zero bool
	width, precision                    int // precision is -1 if absent
	verb                                byte
}

func stringFormat(c *Call) {
	format := c.String(1)
	b := c.NewBuffer()
	arg := 1
	for {
		i := strings.IndexByte(format, '%')
		if i < 0 {
			b.Add(format)
			break
		}
		b.Add(format[:i])
		format = format[i+1:]
		if strings.HasPrefix(format, "%") {
			b.Add("%")
			format = format[1:]
			continue
		}
		var d directive
		d, format = c.directive(format)
		arg++
		if arg > c.Len() {
			c.ArgError(arg, "no value")
		}
		c.Charge(12, 3*(d.width+d.precision+8))
		c.formatOne(b, d, arg)
	}
	c.Push(b.Value())
}

// directive reads flags, width, precision and the verb.
func (c *Call) directive(f string) (directive, string) {
	d := directive{precision: -1}
	flags := 0
	for ; f != "" && strings.IndexByte("-+ #0", f[0]) >= 0; f = f[1:] {
		switch f[0] {
		case '-':
			d.minus = true
		case '+':
			d.plus = true
		case ' ':
			d.space = true
		case '#':
			d.alternate = true
		case '0':
			d.zero = true
		}
		flags++
		if flags > 5 {
			c.Errorf("invalid format (repeated flags)")
		}
	}
	number := func() int {
		n := 0
		for i := 0; i < 2 && f != "" && isDigit(f[0]); i++ {
			n = n*10 + int(f[0]-'0')
			f = f[1:]
		}
		return n
	}
	d.width = number()
	if f != "" && f[0] == '.' {
		f = f[1:]
		d.precision = number()
	}
	if f != "" && isDigit(f[0]) {
		c.Errorf("invalid format (width or precision too long)")
	}
	if f != "" {
		d.verb = f[0]
		f = f[1:]
	}
	return d, f
}

func (c *Call) formatOne(b *Buffer, d directive, arg int) {
	switch d.verb {
	case 'c':
		b.Add(d.pad(string([]byte{byte(c.Int(arg))}), false))
	case 'd', 'i':
		n := Truncate(c.Number(arg))
		digits := strconv.FormatUint(magnitude(n), 10)
		b.Add(d.integer(digits, d.sign(n < 0)))
	case 'o', 'u', 'x', 'X':
		n := Unsigned(c.Number(arg))
		base, prefix := 10, ""
		switch d.verb {
		case 'o':
			base = 8
		case 'x':
			base, prefix = 16, "0x"
		case 'X':
			base, prefix = 16, "0X"
		}
		digits := strconv.FormatUint(n, base)
		if d.verb == 'X' {
			digits = strings.ToUpper(digits)
		}
		if !d.alternate || n == 0 {
			prefix = ""
		} else if d.verb == 'o' {
			d.precision = max(d.precision, len(digits)+1)
		}
		b.Add(d.integer(digits, prefix))
	case 'e', 'E', 'f', 'g', 'G':
		n := c.Number(arg)
		c.Charge(16, 0)
		if n != 0 {
			c.vm.chargeDigits(n, max(d.precision, 6))
		}
		b.Add(d.float(n))
	case 'q':
		c.quote(b, c.String(arg))
	case 's':
		s := c.String(arg)
		if d.precision >= 0 && d.precision < len(s) {
			s = s[:d.precision]
		}
		b.Add(d.pad(s, false))
	default:
		c.Errorf("invalid option '%%%s' to 'format'", strings.TrimRight(string([]byte{d.verb}), "\x00"))
	}
}

func magnitude(n int64) uint64 {
	if n < 0 {
		return -uint64(n)
	}
	return uint64(n)
}

// Unsigned converts as the reference does on x86-64, where negative numbers wrap
// around.
func Unsigned(n float64) uint64 {
	if n >= 1<<63 && n < 1<<64 {
		return uint64(n-1<<63) + 1<<63
	}
	return uint64(Truncate(n))
}

func (d directive) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case d.plus:
		return "+"
	case d.space:
		return " "
	}
	return ""
}

// pad fills up to the width. Zeros go between the sign and the digits.
func (d directive) pad(s string, zeros bool) string {
	n := d.width - len(s)
	if n <= 0 {
		return s
	}
	if d.minus {
		return s + strings.Repeat(" ", n)
	}
	if zeros {
		at := 0
		if s[0] == '-' || s[0] == '+' || s[0] == ' ' {
			at = 1
		}
		if len(s) > at+1 && s[at] == '0' && s[at+1]|0x20 == 'x' {
			at += 2
		}
		return s[:at] + strings.Repeat("0", n) + s[at:]
	}
	return strings.Repeat(" ", n) + s
}

func (d directive) integer(digits, sign string) string {
	if d.precision >= 0 {
		if d.precision == 0 && digits == "0" {
			digits = ""
		}
		digits = strings.Repeat("0", max(0, d.precision-len(digits))) + digits
	}
	return d.pad(sign+digits, d.zero && d.precision < 0)
}

func (d directive) float(n float64) string {
	precision := d.precision
	if precision < 0 {
		precision = 6
	}
	s := string(appendFloat(nil, math.Abs(n), d.verb|0x20, precision, d.alternate))
	s = d.sign(math.Signbit(n) && n == n) + s
	if d.verb < 'a' {
		s = strings.ToUpper(s)
	}
	return d.pad(s, d.zero && n-n == 0)
}

// quote writes a string so that Lua reads it back.
func (c *Call) quote(b *Buffer, s string) {
	b.Add(`"`)
	for i := range len(s) {
		switch s[i] {
		case '"', '\\', '\n':
			b.AddByte('\\')
			b.AddByte(s[i])
		case '\r':
			b.Add(`\r`)
		case 0:
			b.Add(`\000`)
		default:
			b.AddByte(s[i])
		}
	}
	b.Add(`"`)
}
