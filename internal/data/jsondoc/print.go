package jsondoc

import (
	"bytes"
	"iter"
	"math"
	"strconv"
)

// Style has the white space of a text, as JSON.GET takes it. The zero value is compact.
type Style struct{ Indent, Newline, Space []byte }

// Printer writes the text that Redis would write. It keeps a long one in parts, so no step copies all of it.
type Printer struct {
	Style
	budget  Budget
	stopped bool
	whole   bool // it makes no parts

	full  [][]byte
	size  int // of full
	open  []byte
	depth int
	first bool // the innermost array or object has no element yet
}

// NewPrinter returns a printer with an empty text.
func NewPrinter(s Style, b Budget) *Printer { return &Printer{Style: s, budget: b} }

// AppendJSON appends the compact text of the value.
func (n Node) AppendJSON(dst []byte) []byte {
	p := Printer{budget: n.d.budget, whole: true, open: dst}
	p.Value(n)
	n.d.budget.Hold(len(p.open) - len(dst))
	return p.open
}

// Len returns the length of the text.
func (p *Printer) Len() int { return p.size + len(p.open) }

// Parts yields the text.
func (p *Printer) Parts() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, part := range p.full {
			if !yield(part) {
				return
			}
		}
		yield(p.open)
	}
}

// pay follows each write.
func (p *Printer) pay(work int) {
	if !p.budget.Spend(work) {
		p.stopped = true
	}
	if len(p.open) >= stepBytes && !p.whole {
		p.full, p.size = append(p.full, p.open), p.size+len(p.open)
		p.stopped = !p.budget.Hold(cap(p.open)) || p.stopped
		p.open = make([]byte, 0, stepBytes+stepBytes/8)
	}
}

// The most bytes of one write.
const writeBytes = 1 << 10

func (p *Printer) space(b []byte) {
	for len(b) > 0 && !p.stopped {
		n := min(len(b), writeBytes)
		p.open, b = append(p.open, b[:n]...), b[n:]
		p.pay(skipWork + n)
	}
}

func (p *Printer) line() {
	p.space(p.Newline)
	for i := 0; i < p.depth && len(p.Indent) > 0; i++ {
		p.space(p.Indent)
	}
}

// Open begins an array or an object with its bracket.
func (p *Printer) Open(bracket byte) {
	p.open = append(p.open, bracket)
	p.depth = p.depth + 1
	p.first = true
}

// Close ends an array or an object with its bracket.
func (p *Printer) Close(bracket byte) {
	p.depth--
	if !p.first {
		p.line()
	}
	p.open, p.first = append(p.open, bracket), false
	p.pay(stepWork)
}

// Next precedes each element of an array.
func (p *Printer) Next() {
	if !p.first {
		p.open = append(p.open, ',')
	}
	p.first = false
	if len(p.Newline)+len(p.Indent) > 0 {
		p.line()
	}
}

// Name precedes the value of each member of an object.
func (p *Printer) Name(name []byte) {
	p.Next()
	p.open = append(p.open, '"')
	p.escape(name)
	p.open = append(p.open, '"', ':')
	p.space(p.Space)
}

// Value writes a value.
func (p *Printer) Value(n Node) {
	if p.open == nil {
		p.open = make([]byte, 0, min(len(n.encoded)*3/2, stepBytes)+32)
	}
	switch n.Kind() {
	case Array:
		p.Open('[')
		n.walk(0, math.MaxInt, func(_ int, element Node) bool {
			p.Next()
			p.Value(element)
			return !p.stopped
		})
		p.Close(']')
	case Object:
		p.Open('{')
		n.walkMembers(func(name []byte, value Node) bool {
			p.Name(name)
			p.Value(value)
			return !p.stopped
		})
		p.Close('}')
	case String:
		p.string(n)
	case Float:
		p.open = AppendFloatText(p.open, n.Float())
		p.pay(floatWork)
	case Integer:
		if i, signed := n.Int(); signed {
			p.open = strconv.AppendInt(p.open, i, 10)
		} else {
			p.open = strconv.AppendUint(p.open, unsignedOf(n.encoded), 10)
		}
		p.pay(stepWork)
	case Bool:
		p.open = strconv.AppendBool(p.open, n.Bool())
		p.pay(skipWork)
	case Null:
		p.open = append(p.open, "null"...)
		p.pay(skipWork)
	}
}

func (p *Printer) string(n Node) {
	p.open = append(p.open, '"')
	if n.encoded[0] == tagStringBlock {
		from, to := n.d.span(n.id())
		n.d.each(from, to, func(piece []byte) bool {
			p.escape(piece)
			return !p.stopped
		})
	} else {
		p.escape(contentOf(n.encoded))
	}
	p.open = append(p.open, '"')
	p.pay(skipWork)
}

func (p *Printer) escape(text []byte) {
	const hex, named, letters = "0123456789abcdef", "\"\\\b\f\n\r\t", `"\bfnrt`
	for len(text) > 0 && !p.stopped {
		n, limit := 0, min(len(text), writeBytes)
		for n < limit && isPlain(text[n]) {
			n++
		}
		p.open = append(p.open, text[:n]...)
		if n < limit {
			if i := bytes.IndexByte([]byte(named), text[n]); i >= 0 {
				p.open = append(p.open, '\\', letters[i])
			} else {
				p.open = append(p.open, '\\', 'u', '0', '0', hex[text[n]>>4], hex[text[n]&15])
			}
			n++
		}
		text = text[n:]
		p.pay(2*skipWork + n*3/2)
	}
}

// AppendFloatText appends the fewest digits that identify a finite number. They have a point or an exponent.
func AppendFloatText(dst []byte, f float64) []byte {
	start := len(dst)
	if size := math.Abs(f); size == 0 || size >= 1e-5 && size < 1e16 {
		dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
		if bytes.IndexByte(dst[start:], '.') < 0 {
			dst = append(dst, ".0"...)
		}
		return dst
	}
	dst = strconv.AppendFloat(dst, f, 'e', -1, 64)
	sign := start + bytes.IndexByte(dst[start:], 'e') + 1
	digits := bytes.TrimLeft(dst[sign+1:], "0")
	if dst[sign] == '-' {
		sign++
	}
	return append(dst[:sign], digits...)
}
